/** One seed on one mounted disk. Any 42 consecutive seeds reach every combination of moment, shortage and kind of host. */

import assert from "node:assert/strict";
import { execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { isHiddenKey } from "../../actors/data/key-order.js";
import { Random } from "../../cli/prove/simulation/random.js";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { Log } from "../../runtime/api/log.js";
import { writeBackup } from "../../runtime/cluster/maintenance/backup/backup-file.js";
import { restore } from "../../runtime/cluster/maintenance/backup/restore.js";
import { open, settled } from "../fixture.js";
import type { Order } from "./filler.js";
import { unlessFull, Workload } from "./workload.js";

const MOMENTS = ["first open", "writes", "restart", "crash", "compaction", "repair", "restore"] as const;
const CLI = fileURLToPath(new URL("../../bundled/cli-main.cjs", import.meta.url));
const FORBIDDEN = /SIG(BUS|SEGV|ABRT)|damaged|corrupt|in use/;

const [seedText = "", disk = "", elsewhere = ""] = process.argv.slice(2);
const seed = Number(seedText);
const random = new Random(seed);
const moment = MOMENTS[seed % 7];
const shortage = (["blocks", "nearly all blocks", "inodes"] as const)[seed % 3] ?? "blocks";
const hosts = seed % 2 === 0 ? "threads" : "processes";
process.stdout.write(`(${moment}, ${shortage}, ${hosts})`);

const data = join(disk, "data");
const workload = new Workload(random);
const complaints: string[] = [];
const filler = fork(new URL("./filler.js", import.meta.url), [disk]);
await once(filler, "message");

function start(): Promise<ReturningCluster> {
  const log: Log = ({ level, says }) => {
    if (level !== "info") process.stderr.write(`${says}\n`);
    if (FORBIDDEN.test(says)) complaints.push(says);
  };
  return open({ data, hosts, chaos: true, log });
}

/** Runs `work` while the disk fills, and resolves when the disk is full. */
async function whileFilling<T>(withinMs: number, work: (isFull: () => boolean) => Promise<T>): Promise<T> {
  let isFull = false;
  const filled = once(filler, "message").then(() => (isFull = true));
  const order: Order = { shortage, afterMs: random.skewed(1, withinMs), leftBytes: 4096 * random.skewed(1, 100) };
  filler.send(order);
  if (random.chance(0.25)) await filled;
  return (await Promise.all([work(() => isFull), filled]))[0];
}

async function used(): Promise<ReturningCluster> {
  const app = await start();
  const writes = random.skewed(10, 250);
  await workload.write(app, (done) => done >= writes);
  return app;
}

async function restoreBackup(): Promise<unknown> {
  return restore(join(elsewhere, "backup"), data, {}, { what: "restore", done: 0, of: 0 });
}

/** Resolves with the cluster on the full disk, or with undefined if the cluster could not be created there. */
async function meetFullDisk(): Promise<ReturningCluster | undefined> {
  if (moment === "first open") return whileFilling(600, () => unlessFull(start()));
  const app = await used();
  if (moment === "restart") return whileFilling(600, () => app.close().then(start));
  if (moment === "restore") {
    await writeBackup(app.backup(), join(elsewhere, "backup"));
    await app.close();
    rmSync(data, { recursive: true });
    return (await whileFilling(600, () => unlessFull(restoreBackup()))) ? start() : undefined;
  }
  if (moment === "writes") await whileFilling(300, (isFull) => workload.write(app, isFull));
  else if (moment === "compaction") await whileFilling(3000, () => unlessFull(app.compact()));
  else if (moment === "repair") await whileFilling(1500, () => unlessFull(app.repair("n2", { force: true })));
  else await whileFilling(300, () => Promise.all(["c1", "n1", "n3"].map((node) => app.crash(node))));
  return app;
}

async function useFullDisk(app: ReturningCluster): Promise<void> {
  await until("all nodes are up", async () => (await app.status()).nodes.every(({ state }) => state === "up"));
  await workload.write(app, (done) => done >= 12);
  await workload.compare(app);
  await workload.deleteSome(app);
  await app.close();
}

function requireExport(): void {
  const text = execFileSync(process.execPath, [CLI, "export", data], { encoding: "utf8", maxBuffer: 2 ** 30 });
  const lines = text
    .trim()
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line) as { key?: string; value?: string });
  const keys = lines.filter(({ key }) => key !== undefined && !isHiddenKey(key));
  assert.equal(keys.length, workload.keys.size, "the number of exported keys");
  assert.ok(
    keys.every(({ key = "", value }) => workload.keys.get(key) === value),
    "the exported values",
  );
}

const onFullDisk = await meetFullDisk();
if (onFullDisk) {
  await useFullDisk(onFullDisk);
  requireExport();
}
const restarted = onFullDisk && (await start());
if (restarted) await workload.deleteSome(restarted);
else process.stdout.write(" was refused");

filler.disconnect();
await once(filler, "exit");
rmSync(join(disk, "other"), { recursive: true });
if (moment === "restore" && !onFullDisk) await restoreBackup();
const app = restarted ?? (await start());
await until("a write commits", async () => (await app.put("later", "x".repeat(200_000))).outcome === "committed");
workload.keys.set("later", "x".repeat(200_000));
await workload.compare(app);
await settled(app);
await until("the replicas are intact", async () => (await app.verify()).whole);
await app.close();
assert.deepEqual(complaints, []);
