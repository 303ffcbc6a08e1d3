/** Files at participants whose disk is full, or that are away: what is refused, and that nobody is told a wrong reason. */

import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import { connectLink } from "../../runtime/connect-link.js";
import { dialPatiently } from "../../runtime/network/connection.js";
import { type RunningParticipant, startParticipant } from "../../runtime/server/replica-server.js";
import { open } from "../fixture.js";
import { timeLimit } from "../limits.js";
import { fillUp, MIB, noDisk, smallDisk } from "../small-disk.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

const folder = temporaryFolder(t);
const disk = smallDisk(t, 160);
const dataOf: Record<string, string> = { B: disk ?? join(folder, "b"), C: join(folder, "c") };
const places: Record<string, string> = { B: "127.0.0.1:0", C: "127.0.0.1:0" };
const running = new Map<string, RunningParticipant>();

async function start(id: string): Promise<void> {
  const participant = await startParticipant({ id, listen: places[id] ?? "", data: dataOf[id] ?? "" });
  places[id] = new URL(participant.url).host;
  running.set(id, participant);
}

const filesOf = (id: string, of: "contents" | "staged") => readdirSync(join(dataOf[id] ?? "", "nodes", id, of));

await Promise.all([start("B"), start("C")]);
const cluster = await open({ data: join(folder, "a"), participants: places });
t.teardown(async () => {
  await cluster.close();
  for (const participant of running.values()) await participant.close();
});

t.test(
  "a disk that is full at one participant refuses a file, before and in the middle",
  { skip: noDisk(disk) },
  async (t) => {
    const full = { code: "disk-full" };
    await t.rejects(cluster.files.write("a.bin", Buffer.alloc(MIB), { size: 150 * MIB }), full);
    let free: () => void = () => undefined;
    async function* filling(): AsyncGenerator<Uint8Array> {
      yield Buffer.alloc(2 * MIB, 1);
      await until("it is on its way", () => filesOf("B", "staged").length > 0);
      free = fillUp(disk ?? "");
      yield Buffer.alloc(8 * MIB, 2);
    }
    await t.rejects(cluster.files.write("a.bin", filling()), full);
    free();
    for (const id of ["B", "C"]) t.same(filesOf(id, "staged"), [], `nothing of it stays at ${id}`);
    t.match(await cluster.files.write("a.bin", Buffer.alloc(2 * MIB)), { outcome: "committed" });
  },
);

t.test("what was staged over a line that is lost alone is staged again", async (t) => {
  const content = await cluster.files.stage(Buffer.alloc(2 * MIB, 4));
  const [name] = filesOf("B", "staged");
  const greeting = { cluster: (await cluster.status()).cluster, source: "c1", target: "B", contents: true };
  const dialled = { at: places.B ?? "", greeting, certificates: undefined };
  const { signal } = new AbortController();
  // A participant serves the latest line of its coordinator, and ends the one before.
  const other = await dialPatiently(dialled, { signal, failed: (reason) => t.fail(reason) });
  await new Promise((resolve) => other.open({ hear: () => undefined, end: resolve }));
  await until("it is there again", () => filesOf("B", "staged").includes(name ?? ""));
  t.match(await cluster.files.write("c.bin", content), { outcome: "committed" });
});

t.test("files that come and go while a participant verifies itself are no damage", async (t) => {
  const link = await connectLink(running.get("C")?.url ?? "");
  t.teardown(() => link.close());
  let isOver = false;
  let commits = 0;
  const changing = async (path: string) => {
    for (let version = 0; !isOver; version += 1) {
      const { outcome } = await cluster.files.write(path, Buffer.alloc(100_000, version));
      if (outcome === "committed") commits += 1;
    }
  };
  const changes = ["x", "y", "z"].map(changing);
  const found = [];
  const inTime = timeLimit("files have committed during three checks");
  for (let overlaps = 0; overlaps < 3 && inTime();) {
    const before = commits;
    found.push(...(await link.verify()).nodes);
    if (commits > before) overlaps += 1;
  }
  isOver = true;
  await Promise.all(changes);
  t.ok(found.length >= 3, "each check has reported on the participant");
  t.same(
    found.flatMap(({ damages }) => damages),
    [],
  );
});

t.test("a file that only a participant has that is away is not called lost", async (t) => {
  t.match(await cluster.files.write("b.bin", Buffer.alloc(3 * MIB, 3)), { outcome: "committed" });
  const reading = await cluster.files.read("b.bin", { replica: "B" });
  const pieces = reading[Symbol.asyncIterator]();
  await pieces.next();
  for (const name of filesOf("C", "contents")) rmSync(join(dataOf.C ?? "", "nodes/C/contents", name));
  await running.get("B")?.close();
  await t.rejects(
    async () => {
      while (!(await pieces.next()).done);
    },
    { code: "unavailable" },
  );
  await t.rejects(cluster.files.read("b.bin"), { code: "unavailable" });
  await start("B");
  await until("it is back", async () => (await cluster.status()).nodes.every(({ state }) => state === "up"));
  t.equal((await (await cluster.files.read("b.bin", { replica: "C" })).bytes()).length, 3 * MIB, "from B");
  await until("C has it again", () => filesOf("C", "contents").length > 0);
});

t.test("a line that is dialled while a participant stops ends with it", async (t) => {
  const greeting = { cluster: (await cluster.status()).cluster, source: "c1", target: "C", contents: true };
  const dialled = { at: places.C ?? "", greeting, certificates: undefined };
  const ends: Promise<unknown>[] = [];
  // The participant may have stopped before the first connection is open.
  for (let tries = 0; tries < 10 && ends.length === 0; tries += 1) {
    if (!running.has("C")) await start("C");
    const closing = running.get("C")?.close();
    running.delete("C");
    const over = new AbortController();
    void closing?.then(() => over.abort());
    while (!over.signal.aborted) {
      const line = await dialPatiently(dialled, { signal: over.signal, failed: () => undefined }).catch(
        () => undefined,
      );
      if (line) ends.push(new Promise((resolve) => line.open({ hear: () => undefined, end: resolve })));
    }
  }
  await Promise.all(ends);
  t.ok(ends.length > 0, `${ends.length} lines`);
});
