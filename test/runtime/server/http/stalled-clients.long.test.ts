/** A server with a small heap outlasts many clients that stop reading, serves the others meanwhile, and loses no event. */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect as connectSocket, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { writeArguments } from "../../../../runtime/engines/remote/arguments.js";
import { dial } from "../../../../runtime/engines/remote/dial.js";
import { encodeFrame } from "../../../../runtime/network/frames.js";
import { peakDuring, privateMemory } from "../../../bench/private-memory.js";
import { startAyes } from "../../../cli/ayes.js";
import { connect } from "../../../fixture.js";
import { gateSample, rounds, sample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

/** The kernel buffers about 3 MB for each client, which would slow down the other files of an ordinary run. */
const CLIENTS = rounds(120, 1000);
const DOCUMENTS = 120;
/** The budget is 96 MiB. The rest is for the heaps, for garbage, for what the allocator keeps, and for the processes of four backups. */
const MAX_GROWTH_MIB = 600;
const skip = process.platform !== "linux" && "it reads the server's memory from /proc";

const limits = ["--max-connections-per-source", "5000", "--max-streams", "5000"];
const server = await startAyes(temporaryFolder(t), ["up", "--port", "0", "--replicas", "1", ...limits], {
  // Newer versions of Node have more room for new objects, and the server would take that for a larger machine.
  NODE_OPTIONS: "--max-old-space-size=256 --max-semi-space-size=16",
});
const url = new URL(server.ready.trim().replace("ready ", ""));
const app = await connect(url.origin, { aborts: "throw" });
t.teardown(async () => {
  if (!t.passing()) t.comment(server.log().slice(-3000));
  await app.close().finally(server.kill);
});

const positions = [(await app.changes()).position];
for (let index = 0; index < DOCUMENTS; index += 1) {
  await app.put(`documents/${index}`, String(index).padEnd(100_000, "x"));
  positions.push((await app.changes()).position);
}
const film = randomBytes(12 * 2 ** 20);
await app.files.write("film", film);
const idleMib = privateMemory([server.pid]);
const sinceOf = (index: number) => String(positions[index % (DOCUMENTS / 4)]);

async function request(path: string, headers = "", body?: string): Promise<Socket> {
  const socket = connectSocket(Number(url.port), url.hostname).on("error", () => undefined);
  const length = body === undefined ? "" : `content-type: application/json\r\ncontent-length: ${body.length}\r\n`;
  socket
    .pause()
    .write(`${body ? "POST" : "GET"} ${path} HTTP/1.1\r\nhost: localhost\r\n${headers}${length}\r\n${body ?? ""}`);
  await once(socket, "connect");
  return socket;
}

/** Sends the calls as `connect` does, and reads no reply. */
async function link(method: Parameters<typeof writeArguments>[0], ...calls: unknown[][]): Promise<Socket> {
  const { socket } = await dial(url, {});
  socket.pause().on("error", () => undefined);
  socket.write(
    encodeFrame(calls.map((args, index) => ({ id: index + 1, method, args: writeArguments(method, args) }))),
  );
  return socket;
}

const eight = <T>(make: (index: number) => T) => Array.from({ length: 8 }, (_, index) => make(index));
const file = await app.traffic.openFile("film");
const keepOpen = setInterval(() => app.traffic.readFile(file.id, film.length), 10_000);
t.teardown(() => clearInterval(keepOpen));

const STALLS: Record<string, (index: number) => Promise<Socket>> = {
  watches: (index) => request(`/v1/watch?prefix=documents/&since=${sinceOf(index)}`),
  "scans as lines": () => request("/v1/scan?prefix=documents/", "accept: application/x-ndjson\r\n"),
  downloads: () => request("/v1/files/film"),
  "pages of scans": () => request("/v1/scan?prefix=documents/"),
  exports: () => request("/v1/backup", "x-ayes: backup\r\n", "{}"),
  "streams of the dashboard": () => request("/v1/live"),
  recordings: () => request("/v1/recording", "x-ayes: record\r\n", "{}"),
  "watches over connect": (index) => link("changes", ...eight((more) => [{ since: sinceOf(index + more) }])),
  "scans over connect": () => link("snapshot", [{ scans: [{ prefix: "documents/" }] }, { deadlineMs: 5000 }, true]),
  "downloads over connect": () => link("readFile", ...eight((piece) => [file.id, piece * 2 ** 20])),
};

await t.test("a fifth backup waits until another has ended", async (t) => {
  const backups = Array.from({ length: 4 }, () => app.backup()[Symbol.asyncIterator]());
  for (const backup of backups) await backup.next();
  await using other = await connect(url.origin);
  const fifth = async () => {
    for await (const piece of other.backup()) return piece.length > 0;
  };
  const waiting = fifth();
  t.equal(await Promise.race([waiting, sleep(3000, "waits")]), "waits");
  await backups.pop()?.return?.();
  t.equal(await waiting, true);
  for (const backup of backups) await backup.return?.();
});

for (const [name, stall] of gateSample(sample(Object.entries(STALLS), { stride: 3 }), { outerStride: 3 })) {
  await t.test(name, { skip }, async (t) => {
    const peak = await peakDuring([server.pid], () => outlast(t, stall));
    t.ok(
      peak - idleMib < MAX_GROWTH_MIB,
      `the server has grown from ${Math.round(idleMib)} to ${Math.round(peak)} MiB`,
    );
  });
}

async function outlast(t: Test, stall: (index: number) => Promise<Socket>): Promise<void> {
  const sockets: Socket[] = [];
  while (sockets.length < CLIENTS) sockets.push(...(await Promise.all(eight((more) => stall(sockets.length + more)))));
  const watched = keysOfWatch();
  const downloaded = fetch(new URL("v1/files/film", url)).then((answer) => answer.arrayBuffer());
  for (let round = 0; round < 30; round += 1) {
    await Promise.all(eight((index) => app.put(`small/${index}`, String(round).repeat(2000))));
    await sleep(100);
  }
  t.equal((await app.get("small/0")).value, "29".repeat(2000), "a healthy client goes on");
  for (const socket of sockets) socket.resetAndDestroy();
  t.same(await watched, [...Array(DOCUMENTS).keys()], "a watcher misses nothing");
  t.ok(film.equals(Buffer.from(await downloaded)), "a download is whole");
  await until("the budget is free again", () => app.scan({ prefix: "documents/" }).then(Boolean, () => false));
}

/** Reads as an `EventSource` does, which resumes from the last id after it has been disconnected. */
async function keysOfWatch(): Promise<number[]> {
  const keys: number[] = [];
  for (let since = positions[0]; keys.length < DOCUMENTS;) {
    const { body } = await fetch(new URL(`v1/watch?prefix=documents/&since=${since}`, url));
    let rest = "";
    const read = async () => {
      for await (const chunk of body ?? []) {
        const events = (rest + Buffer.from(chunk)).split("\n\n");
        rest = events.pop() ?? "";
        for (const event of events) {
          since = /^id: (.*)/m.exec(event)?.[1] ?? since;
          keys.push(...[...event.matchAll(/"documents\/(\d+)"/g)].map(([, index]) => Number(index)));
        }
        if (keys.length >= DOCUMENTS) return;
      }
    };
    await read().catch(() => undefined);
  }
  return keys;
}
