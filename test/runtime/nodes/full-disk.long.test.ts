/** On a full disk everything works that gives room back, also a stop and a start, and nothing that was acknowledged is lost. */

import { statSync } from "node:fs";
import { join } from "node:path";
import { COPIES } from "../../../actors/disk-space.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { AyesError } from "../../../runtime/api/errors.js";
import type { Operation, Result } from "../../../runtime/api/operations.js";
import { fileOf } from "../../../storage/lmdb/environment.js";
import { defaultDeadlines } from "../../fixture.js";
import { timeLimit } from "../../limits.js";
import { sample } from "../../sample.js";
import { fillUp, noDisk, smallDisk } from "../../small-disk.js";
import { type Test, t } from "../../tap.js";

type Way = {
  write(cluster: ReturningCluster, name: string, text: string): Promise<Result>;
  read(cluster: ReturningCluster, name: string): Promise<unknown>;
  remove(cluster: ReturningCluster, name: string): Promise<Result>;
  bytes: number;
};

const VALUES: Way = {
  write: (cluster, name, text) => cluster.put(name, text),
  read: async (cluster, name) => (await cluster.get(name)).value,
  remove: (cluster, name) => cluster.del(name),
  bytes: 50_000,
};
/** So small that they stand in the stores. */
const FILES: Way = {
  write: (cluster, name, text) => cluster.files.write(name, Buffer.from(text)),
  read: async (cluster, name) => (await cluster.files.read(name)).text(),
  remove: (cluster, name) => cluster.files.delete(name),
  bytes: 60_000,
};

const disks = { threads: smallDisk(t, 16), processes: smallDisk(t, 16) };
const skip = noDisk(disks.threads);

for (const [hosts, way] of sample([["threads", FILES] as const, ["processes", VALUES] as const])) {
  t.test(`a disk that a cluster in ${hosts} has filled`, { skip }, async (t) => {
    const data = join(disks[hosts] ?? "", "data");
    const kept = new Map<string, string>();
    let cluster = await defaultDeadlines.open({ data, hosts });
    t.teardown(() => cluster.close());
    await fill(t, cluster, way, "a", kept);

    // A promise needs room for several copies of a value, so one delete may not be enough for the next write.
    let deleted = 0;
    let written: Result | undefined;
    while (written?.outcome !== "committed" && deleted < COPIES + 2) {
      const [first = ""] = kept.keys();
      t.match(await settled(() => way.remove(cluster, first)), { outcome: "committed" }, "a delete works");
      kept.delete(first);
      deleted += 1;
      written = await settled(() => way.write(cluster, "again", "y".repeat(way.bytes)));
    }
    t.match(written, { outcome: "committed" }, `${deleted} deletes make room for a write`);
    kept.set("again", "y".repeat(way.bytes));
    t.match(
      await settled(() => way.write(cluster, "again", "z")),
      { outcome: "committed" },
      "what becomes smaller is written",
    );
    kept.set("again", "z");

    await cluster.close();
    const giveBack = fillUp(disks[hosts] ?? "");
    cluster = await defaultDeadlines.open({ data, hosts });
    await compare(t, cluster, way, kept);

    const gone = [...kept.keys()].slice(2);
    for (const name of gone) {
      t.match(await settled(() => way.remove(cluster, name)), { outcome: "committed" });
      kept.delete(name);
    }
    giveBack();
    const before = sizeOf(data);
    // A dashboard asks for the status meanwhile, which must not make the other nodes take the room for the copy.
    const asking = setInterval(() => void cluster.status(), 100);
    const compacted = await cluster.compact().finally(() => clearInterval(asking));
    t.ok(compacted.every(({ after, before }) => after <= before));
    t.ok(sizeOf(data) < before / 2, "the disk has its room back");
    await fill(t, cluster, way, "b", kept);
    await compare(t, cluster, way, kept);
    t.match(await cluster.verify(), { whole: true });
    t.ok(
      (await cluster.status()).nodes.every(({ restarts }) => restarts === 0),
      "no node has died of it",
    );
  });
}

t.test("many keys are deleted at once, and by many at a time", { skip }, async (t) => {
  const disk = smallDisk(t, 10) ?? "";
  const cluster = await defaultDeadlines.open({ data: join(disk, "data"), replicas: 2 });
  t.teardown(() => cluster.close());
  const keys: string[] = [];
  for (let isFull = false; !isFull;) {
    const names = Array.from({ length: 500 }, (_, index) => `k/${keys.length + index}`);
    const result = await settled(() =>
      cluster.transact(names.map((key): Operation => ({ op: "put", key, value: "v".repeat(100) }))),
    );
    isFull = result.outcome !== "committed";
    if (!isFull) keys.push(...names);
  }
  t.ok(keys.length > 5000, `${keys.length} were written`);
  fillUp(disk);
  const some = keys.splice(0, 500).map((key): Operation => ({ op: "del", key }));
  t.match(await settled(() => cluster.transact(some)), { outcome: "committed" });
  for (let count = 0; count < 3200; count += 64) {
    const results = await Promise.all(keys.splice(0, 64).map((key) => settled(() => cluster.del(key))));
    t.ok(results.every(({ outcome }) => outcome === "committed"));
  }
  t.match(await cluster.put("new", 1), { outcome: "committed" });
  t.equal((await cluster.get(keys.at(-1) ?? "")).value, "v".repeat(100));
});

/** On a busy machine a vote may come too late: then it is tried again. */
async function settled(run: () => Promise<Result>): Promise<Result> {
  const inTime = timeLimit("the write commits or finds the disk full");
  for (; ; inTime()) {
    const result = await run().catch(goneAlready);
    if (result.outcome === "committed" || result.why.code === "disk-full") return result;
  }
}

/** An attempt whose end was not heard has deleted it. */
function goneAlready(error: unknown): Result {
  if ((error as AyesError).code !== "not-found") throw error;
  return { outcome: "committed", txn: "" };
}

/** Until the disk is full, which is said of every write that does not fit. */
async function fill(
  t: Test,
  cluster: ReturningCluster,
  way: Way,
  prefix: string,
  kept: Map<string, string>,
): Promise<void> {
  for (let index = 0; ; index += 1) {
    const name = `${prefix}${index}`;
    const text = `${name}:`.padEnd(way.bytes, "x");
    const result = await settled(() => way.write(cluster, name, text));
    if (result.outcome !== "committed") {
      t.match(result, { outcome: "aborted", why: { code: "disk-full" } });
      t.ok(index > 10, `${index} were written`);
      return;
    }
    kept.set(name, text);
  }
}

async function compare(t: Test, cluster: ReturningCluster, way: Way, kept: ReadonlyMap<string, string>): Promise<void> {
  const wrong: string[] = [];
  for (const [name, text] of kept) if ((await way.read(cluster, name)) !== text) wrong.push(name);
  t.same(wrong, [], "all that was acknowledged is there");
}

function sizeOf(data: string): number {
  return statSync(fileOf(join(data, "nodes", "n1"))).size;
}
