/** A client and a server of which one is too old for the other. The server here knows only some calls and fields. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { LinkCalls } from "../../../../runtime/engines/remote/connection.js";
import { dial } from "../../../../runtime/engines/remote/dial.js";
import { LINK_NAME, LINK_VERSION } from "../../../../runtime/engines/remote/wire-format.js";
import { encodeFrame, FrameReader } from "../../../../runtime/network/frames.js";
import { connect, open, serve } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";

type Call = { id: number; method: string; args: unknown[] };

const refusal = (id: number, detail: string) => ({ id, error: { code: "invalid", detail } });

function answerTo({ id, method, args }: Call, fields: string[]): object {
  if (method !== "snapshot") return refusal(id, `unknown method ${JSON.stringify(method)}`);
  const field = Object.keys(args[0] as object).find((name) => !fields.includes(name));
  if (field === undefined) return refusal(id, "the query must have keys or scans");
  return refusal(id, `unknown field ${JSON.stringify(field)} in the query`);
}

async function olderServer(t: Test, fields: string[]): Promise<string> {
  const server = createServer().listen(0, "127.0.0.1");
  server.on("upgrade", (_, socket) => {
    const reader = new FrameReader();
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${LINK_NAME}\r\n\r\n`);
    socket.write(encodeFrame({ ayes: LINK_VERSION, cluster: "older" }));
    socket.on("error", () => undefined);
    socket.on("data", (chunk: Buffer) => {
      for (const batch of reader.push(chunk))
        socket.write(encodeFrame((batch as Call[]).map((call) => answerTo(call, fields))));
    });
  });
  await new Promise((resolve) => server.once("listening", resolve));
  t.teardown(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

t.test("a server before 0.11.0 is refused when the client connects", async (t) => {
  await t.rejects(connect(await olderServer(t, ["keys", "scans", "held"])), {
    code: "other-version",
    message: /server at http:\S+ runs a release of Ayes before 0\.11\.0.* Nothing was written\. Upgrade the server/,
  });
});

t.test("a call that a supported server does not know is named", async (t) => {
  await using program = await connect(await olderServer(t, ["keys", "scans", "held", "expiries"]));
  await t.rejects(program.count(), {
    code: "other-version",
    message: /server runs an older release .* `count`\. Upgrade the server/,
  });
});

t.test("a client that would misread the entries of a snapshot is refused", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const url = new URL(serving.url);
  const calls = new LinkCalls(url, {}, await dial(url, {}));
  const snapshot = (...more: unknown[]) =>
    calls.call("snapshot", [{ keys: ["a"] }, { deadlineMs: 60_000 }, ...more], 60_000);
  const outdated = { code: "invalid", message: /before 0\.11\.0.* Upgrade the client/ };
  t.match(await snapshot(true), { entries: [["a", undefined, undefined]] });
  await t.rejects(snapshot(), outdated);
  await t.rejects(calls.call("status", [], 60_000), outdated, "and so are its later calls");
  calls.close();
  await serving.close();
});
