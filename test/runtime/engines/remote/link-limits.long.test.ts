/** The limits of a link: input over one of them ends the link, and others are served as before. */

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { until } from "../../../../cli/terminal/polling.js";
import { encodeFrame, FRAME_LIMIT_BYTES } from "../../../../runtime/network/frames.js";
import { answeredStatus, serve } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";
import { linked, rawLink, startLinks } from "./link-session.js";

const PATIENCE_MS = 400;
const { cluster, serving } = await startLinks();

/** A frame around bytes that our own client would never write. */
function frameAround(body: Buffer): Buffer {
  const header = Buffer.alloc(12);
  header.writeUInt32LE(body.length, 0);
  header.writeUInt32LE(crc32(body), 4);
  header.writeUInt32LE(~body.length >>> 0, 8);
  return Buffer.concat([header, body]);
}

/** `[{ id: 1, method: "status", args: [ARGUMENT] }]` with an argument of our choice. */
function callWith(argument: Buffer): Buffer {
  const [text, empty] = [(word: string) => Buffer.concat([Buffer.from([0xa0 + word.length]), Buffer.from(word)]), 0x91];
  const parts = [Buffer.from([empty, 0x83]), text("id"), Buffer.from([1]), text("method"), text("status")];
  return frameAround(Buffer.concat([...parts, text("args"), Buffer.from([empty]), argument]));
}

async function ends(t: Test, frame: Buffer, name: string): Promise<void> {
  const { socket, next } = await rawLink(t, serving.port);
  await next();
  socket.write(frame);
  t.equal(await next().catch(() => undefined), undefined, name);
}

t.test("plain data is served, and nothing else is made of bytes", async (t) => {
  const { socket, next } = await rawLink(t, serving.port);
  await next();
  for (const plain of ["c0", "d40000", "a178", "c40100", "cb3ff0000000000000"]) {
    socket.write(callWith(Buffer.from(plain, "hex")));
    t.match(await next(), [{ id: 1, ok: { cluster: String } }], plain);
  }
  const extensions = {
    "a date": "d6ff00000000",
    "a pattern": "d4780092a3282b29a0",
    "an error": "d4650092a54572726f72a178",
    "a set": "d473009101",
    "an array of floats": "c7097408000000000000f03f",
    "a large integer": "c7094201ffffffffffffffff",
    "what nobody knows": "d40100",
  };
  for (const [name, hex] of Object.entries(extensions)) await ends(t, callWith(Buffer.from(hex, "hex")), name);
});

t.test("a length is compared with what is there before anything is made of it", async (t) => {
  const claims = { "a list": "ddffffffff", "a map": "df7fffffff", "a text": "dbffffffff", bytes: "c6ffffffff" };
  const before = process.memoryUsage();
  for (const [name, hex] of Object.entries(claims)) await ends(t, callWith(Buffer.from(hex, "hex")), name);
  await ends(t, callWith(Buffer.alloc(100_000, 0x91)), "lists within lists");
  const header = Buffer.alloc(12);
  header.writeUInt32LE(FRAME_LIMIT_BYTES + 1, 0);
  header.writeUInt32LE(~(FRAME_LIMIT_BYTES + 1) >>> 0, 8);
  await ends(t, header, "a frame over its limit, of which only the header was sent");
  const after = process.memoryUsage();
  t.ok(after.heapUsed + after.external - before.heapUsed - before.external < 64 * 1024 * 1024, "no room was made");
});

t.test("a frame in pieces of one byte costs no more than its bytes", async (t) => {
  const { socket, next } = await rawLink(t, serving.port);
  await next();
  socket.setNoDelay(true);
  const value = JSON.stringify("x".repeat(20_000));
  const frame = encodeFrame([{ id: 1, method: "transact", args: [[{ op: "put", key: "pieces", value }]] }]);
  for (const byte of frame) if (!socket.write(Buffer.from([byte]))) await once(socket, "drain");
  t.match(await next(), [{ id: 1, ok: { outcome: "committed" } }]);
});

t.test("a frame that does not end, and a reader that takes nothing, end their link", async (t) => {
  const hurried = await serve(cluster, { port: 0, chaos: false, patienceMs: PATIENCE_MS });
  t.teardown(() => hurried.close());
  const slow = await rawLink(t, hurried.port);
  await slow.next();
  const frame = callWith(Buffer.from([0xc0]));
  slow.socket.write(frame.subarray(0, 20));
  const drip = setInterval(() => slow.socket.write(frame.subarray(20, 21)), 100);
  t.equal(await slow.next().catch(() => undefined), undefined, "a byte now and then does not keep it");
  clearInterval(drip);
  for (const key of ["a", "b", "c", "d"]) await cluster.put(`large/${key}`, "x".repeat(1024 * 1024 - 2));
  const { socket, next } = await rawLink(t, hurried.port);
  await next();
  await sleep(2 * PATIENCE_MS);
  const scans = Array.from({ length: 20 }, (_, id) => {
    return { id, method: "snapshot", args: [{ scans: [{ prefix: "large/" }] }, {}, true] };
  });
  socket.pause();
  socket.write(encodeFrame(scans));
  const links = async () => /^ayes_links (\d+)$/m.exec(await (await fetch(`${hurried.url}/metrics`)).text())?.[1];
  await until("the server has given it up", async () => (await links()) === "0");
  let answers = 0;
  for (let batch = await next().catch(() => undefined); batch; batch = await next().catch(() => undefined)) {
    answers += (batch as unknown[]).length;
  }
  t.ok(answers < scans.length, `${answers} of ${scans.length} answers, and the end`);
});

t.test("all this time others are served", async (t) => {
  const link = await linked(t, serving.url);
  t.match(await link.put("others", 1), { outcome: "committed" });
  t.same(
    (await answeredStatus(cluster)).nodes.filter(({ state }) => state !== "up"),
    [],
  );
});
