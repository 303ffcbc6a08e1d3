/** On a slow link, a call does not wait behind all the pieces of files. On a fast link, the pieces do not wait for each other. */

import { randomBytes } from "node:crypto";
import { until } from "../../../../cli/terminal/polling.js";
import { connect } from "../../../fixture.js";
import { FaultProxy, slowLink } from "../../../servers/fault-proxy.js";
import { t } from "../../../tap.js";
import { startLinks } from "./link-session.js";

const MIB = 2 ** 20;
const TRANSFERS = 8;
const { cluster, serving } = await startLinks();
const film = randomBytes(MIB);
await cluster.files.write("film", film, { deadlineMs: 60_000 });

async function through(rule: FaultProxy["rule"]) {
  const proxy = await FaultProxy.to(serving.port);
  proxy.rule = rule;
  const app = await connect(proxy.url, { aborts: "throw" });
  t.teardown(() => app.close().finally(() => proxy.close()));
  return app;
}

t.test("at 2 Mbit/s, a call waits for one piece in each direction", async (t) => {
  const slow = slowLink(2_000_000);
  const passed = { request: 0, response: 0 };
  const app = await through((connection) => {
    const counted = (way: keyof typeof passed) => (chunk: Buffer, forward: (bytes: Buffer) => void) =>
      slow(connection)[way]?.(chunk, (bytes) => {
        passed[way] += bytes.length;
        forward(bytes);
      });
    return { request: counted("request"), response: counted("response") };
  });
  const files = await Promise.all(Array.from({ length: TRANSFERS }, () => app.files.read("film")));
  const uploads = await Promise.all(files.map(() => app.traffic.beginUpload()));
  for (const transfer of [...files.map((file) => file.bytes()), ...uploads.map((id) => app.traffic.upload(id, film))])
    transfer.catch(() => undefined);
  await until("both directions are busy", () => Math.min(passed.request, passed.response) > MIB / 8);
  await app.get("a");
  // The request waits for a piece on its way up, and the reply may then wait for the next piece on its way down.
  t.ok(Math.max(passed.request, passed.response) < 4 * MIB, `${JSON.stringify(passed)} bytes have passed`);
});

t.test("on a fast link, many pieces are under way together", async (t) => {
  let [isHolding, asked] = [false, 0];
  const held: (() => void)[] = [];
  const app = await through(() => ({
    request(chunk, forward) {
      asked += chunk.toString("latin1").split("readFile").length - 1;
      forward(chunk);
    },
    response: (chunk, forward) => (isHolding ? held.push(() => forward(chunk)) : forward(chunk)),
  }));
  const { id } = await app.traffic.openFile("film");
  // A busy machine can make any one piece slow, so this repeats until the window has opened.
  await until("four pieces are asked for before any reply", async () => {
    await app.traffic.readFile(id, 0);
    [isHolding, asked] = [true, 0];
    const pieces = Promise.all([0, 1, 2, 3].map(() => app.traffic.readFile(id, 0)));
    await until("a reply is held", () => held.length > 0);
    const together = asked;
    isHolding = false;
    for (const release of held.splice(0)) release();
    t.ok((await pieces).every((piece) => film.equals(piece)));
    return together === 4;
  });
});
