/** Clients that do not read their answers take no memory from small requests, and are cut off when others need it. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import {
  admitResponse,
  countUnread,
  MEMORY_BYTES,
  requireMemory,
  requireRoomToAnswer,
  Share,
} from "../../../../runtime/server/http/protocol/memory.js";
import { followProgress } from "../../../../runtime/server/http/protocol/stalled-clients.js";
import { connect as connectLink, open, serve } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";

const MIB = 1024 * 1024;
const skip = process.platform !== "linux" && "only Linux shows the queues of a connection";

/** An answer of which a client reads nothing. */
function unreadAnswer(bytes: number): Writable {
  const answer = new Writable({ write: () => undefined });
  const piece = Buffer.alloc(MIB);
  for (let length = 0; length < bytes; length += MIB) answer.write(piece);
  countUnread(answer);
  return answer;
}

t.test("a burst of responses that nobody reads leaves room for small requests", async (t) => {
  const answers: Writable[] = [];
  const burst = () => {
    while (answers.length < 100) {
      admitResponse(4 * MIB);
      answers.push(unreadAnswer(4 * MIB));
    }
  };
  t.throws(burst, { code: "overloaded" });
  // The unread bytes are summed up every 50 ms.
  await sleep(60);
  t.doesNotThrow(() => requireMemory(MIB));
  await Promise.all(answers.map((answer) => once(answer.destroy(), "close")));
  await sleep(60);
});

t.test("a backlog has some room while stalled streams have taken all of theirs", async (t) => {
  const [stalled, recording] = [new Share(), new Share()];
  t.teardown(() => [stalled, recording].map((share) => share.end()));
  stalled.hold(0.75 * MEMORY_BYTES);
  t.notOk(new Share().tryAdd(MIB));
  t.ok(recording.tryQueue(0.1 * MEMORY_BYTES));
  t.notOk(recording.tryQueue(0.1 * MEMORY_BYTES));
});

t.test("a backlog can take half of the budget", async (t) => {
  const recording = new Share();
  t.teardown(() => recording.end());
  let bytes = 0;
  while (recording.tryQueue(MIB)) bytes += MIB;
  t.equal(bytes / MIB, Math.ceil(MEMORY_BYTES / MIB / 2));
});

t.test("unread streams of a mounted dashboard take no room from other requests", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  await app.put("large", "x".repeat(500_000));
  const [dashboard, others] = [app.dashboard({ authorize: () => true }), new Share()];
  t.teardown(() => others.end());
  others.hold(0.75 * MEMORY_BYTES - 2 * MIB);
  const get = (path: string, headers = {}) => dashboard(new Request(`http://localhost/v1/${path}`, { headers }));
  const unread: Response[] = [];
  while (unread.length < 8)
    unread.push(await get("scan", { accept: "application/x-ndjson" }), await get("watch?since=begin"));
  t.equal((await get("keys/large")).status, 200);
  await Promise.all(unread.map(({ body }) => body?.cancel()));
});

t.test("streams that have taken all their room wait, and single responses are served meanwhile", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const { url, close } = await serve(cluster, { port: 0, chaos: false });
  t.teardown(close);
  await using link = await connectLink(url);
  const [value, { position: since }] = ["x".repeat(200_000), await cluster.changes()];
  for (const key of ["a", "b", "c"]) await cluster.put(key, value);
  await cluster.files.write("film", value);
  const streams: Share[] = [];
  t.teardown(() => streams.map((share) => share.end()));
  do streams.push(new Share());
  while (streams.at(-1)?.tryAdd(100_000));

  const get = (path: string, headers = {}) => fetch(`${url}/v1/${path}`, { headers });
  const lines = { accept: "application/x-ndjson" };
  const scan = (await get("scan?limit=1", lines)).body?.pipeThrough(new TextDecoderStream()).getReader();
  const firstLine = scan?.read();
  const downloads = [
    get("files/film").then((answer) => answer.text()),
    link.files.read("film").then((file) => file.text()),
  ];
  t.match(await (await get("keys/a")).json(), { value });
  t.match(await link.get("a"), { value });
  t.match(await (await get("scan?prefix=a", lines)).json(), { value }, "a scan of one page is a single response");
  await t.rejects(link.changes({ since }), { code: "overloaded" }, "a watch asks again later");
  const { id, size } = await link.traffic.openFile("film");
  t.equal((await link.traffic.readFile(id, size)).length, 0, "a heartbeat keeps a waiting download open");
  t.equal(await Promise.race([firstLine, ...downloads, sleep(300, "waiting")]), "waiting");

  for (const share of streams) share.end();
  t.same(await Promise.all(downloads), [value, value]);
  let text = "";
  for (let next = await firstLine; next?.value; next = await scan?.read()) text += next.value;
  t.same(text.match(/"key":"\w"/g), ['"key":"a"', '"key":"b"', '"key":"c"']);
  t.match((await link.changes({ since })).events[0], { changes: [{ key: "a" }] });
});

t.test("unread answers", async (t) => {
  let now = performance.now() + 1000;
  t.intercept(performance, "now", { value: () => now });
  const answers = Array.from({ length: 3 }, () => unreadAnswer(MEMORY_BYTES / 4));
  t.throws(() => requireRoomToAnswer(MIB), { code: "overloaded" }, "large answers have their part");
  t.doesNotThrow(() => requireRoomToAnswer(1000));
  t.doesNotThrow(() => requireMemory(MIB), "what is left is for requests");
  for (const answer of answers) answer.destroy();
  await new Promise(setImmediate);
  now += 1000;
  t.doesNotThrow(() => requireRoomToAnswer(MIB));
});

/** A connection whose client reads only on request, and has more to read than the kernel buffers. */
async function backlogged(t: Test): Promise<{ socket: Socket; take(bytes: number): Promise<void> }> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1").on("error", () => undefined);
  const [socket] = (await once(server, "connection")) as [Socket];
  t.teardown(() => [client.destroy(), socket.destroy(), server.close()]);
  socket.on("error", () => undefined).write(Buffer.alloc(24 * MIB));
  followProgress(socket);
  const chunks = client[Symbol.asyncIterator]();
  const take = async (bytes: number): Promise<void> => {
    for (let taken = 0; taken < bytes;) taken += (await chunks.next()).value.length;
  };
  return { socket, take };
}

t.test("only a client that takes no byte is disconnected, and only for a refusal", { skip }, async (t) => {
  const realNow = performance.now.bind(performance);
  let skippedMs = 10_000;
  t.intercept(performance, "now", { value: () => realNow() + skippedMs });
  const [slow, stalled, fed] = [await backlogged(t), await backlogged(t), await backlogged(t)];
  const [others, ahead] = [new Share(), new Share()];
  t.teardown(() => [others, ahead].map((share) => share.end()));
  ahead.hold(MIB);
  others.hold(0.75 * MEMORY_BYTES);
  const passTwelveSeconds = async (): Promise<void> => {
    await slow.take(12 * 16_000);
    fed.socket.write(": a heartbeat is no progress\n\n");
    skippedMs += 11_000;
    await sleep(1100);
  };
  const closed = (): boolean[] => [slow, stalled, fed].map(({ socket }) => socket.destroyed);

  await passTwelveSeconds();
  t.throws(() => requireRoomToAnswer(MIB), { code: "overloaded" });
  t.same(closed(), [false, false, false], "a client may pause");
  for (let round = 0; round < 4; round += 1) await passTwelveSeconds();
  t.notOk(ahead.tryAdd(MIB));
  t.notOk(new Share(slow.socket).tryAdd(MIB));
  t.same(closed(), [false, false, false], "a read-ahead disconnects nobody");
  const isCut = async (): Promise<boolean> => {
    t.throws(() => requireRoomToAnswer(MIB), { code: "overloaded" });
    if (stalled.socket.destroyed && fed.socket.destroyed) return true;
    return passTwelveSeconds().then(() => false);
  };
  await until("the stalled clients are disconnected", isCut);
  t.same(closed(), [false, true, true]);
});
