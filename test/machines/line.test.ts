/** Lines between machines: clocks that differ, and ends that say what cannot be understood. */

import { once } from "node:events";
import { type AddressInfo, createServer, connect as dial, type Socket } from "node:net";
import { until } from "../../cli/terminal/polling.js";
import { Line, readGreeting } from "../../runtime/network/connection.js";
import { VERSION } from "../../runtime/support/version.js";
import { contains, type Test, t } from "../tap.js";

/** Both ends of a connection. */
async function connected(t: Test): Promise<[Socket, Socket]> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const near = dial((server.address() as AddressInfo).port, "127.0.0.1");
  const [far] = (await once(server, "connection")) as [Socket];
  t.teardown(() => [near, far, server].map((part) => ("destroy" in part ? part.destroy() : part.close())));
  return [near, far];
}

const HOUR_MS = 3_600_000;
const NOTHING = Buffer.alloc(0);
const ignore = { hear: () => undefined, end: () => undefined };

t.test("each end knows how far the clock of the other one is behind", async (t) => {
  const [near, far] = await connected(t);
  const here = new Line(near, NOTHING);
  const there = new Line(far, NOTHING, () => Date.now() - HOUR_MS);
  here.open(ignore);
  there.open(ignore);
  await until("they have compared", () => here.behindMs !== 0 && there.behindMs !== 0);
  t.ok(Math.abs(here.behindMs - HOUR_MS) < HOUR_MS / 2, `${here.behindMs} ms`);
  t.ok(Math.abs(there.behindMs + HOUR_MS) < HOUR_MS / 2, `${there.behindMs} ms`);
});

t.test("frames arrive in order, also those that came early, and the reason for a refusal", async (t) => {
  const [near, far] = await connected(t);
  const heard: unknown[] = [];
  const [here, there] = [new Line(near, NOTHING), new Line(far, NOTHING)];
  here.send({ number: 1 });
  here.send({ number: 2 });
  const ended = new Promise((resolve) =>
    there.open({ hear: (frame) => heard.push(frame), end: (...why) => resolve(why) }),
  );
  here.open(ignore);
  here.refuse({ code: "invalid", message: "not you" });
  t.same(await ended, ["not you", { code: "invalid", message: "not you" }]);
  t.same(heard, [{ number: 1 }, { number: 2 }]);
});

t.test("what is no frame ends the line", async (t) => {
  const [near, far] = await connected(t);
  const ended = new Promise<string>((resolve) => new Line(far, NOTHING).open({ ...ignore, end: resolve }));
  near.write("GET / HTTP/1.1\r\nhost: localhost\r\n\r\n");
  t.match(await ended, /sent an invalid message/);
});

t.test("a handshake of another protocol is refused with the releases of both machines", async (t) => {
  const nodes = { cluster: "abc", source: "A", target: "B" };
  t.throws(() => readGreeting({ ...nodes, version: 2 }), {
    code: "other-version",
    message: contains(`A runs another release of Ayes (protocol 2), but B runs Ayes ${VERSION} (protocol 5). Install`),
  });
  t.throws(() => readGreeting({ ...nodes, version: 3, release: "0.11.0" }), {
    message: contains("A runs Ayes 0.11.0 (protocol 3), but B"),
  });
  t.throws(() => readGreeting({ version: 2 }), { message: contains("valid handshake") });
});
