/** A data folder and a backup as one version of ayes leaves them: how they are made, and what must be found in them by every later one. */

import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { gunzipSync, gzipSync } from "node:zlib";
import { readFolders, writeFolders } from "../../runtime/addons/folders/registry.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { writeBackup } from "../../runtime/cluster/maintenance/backup/backup-file.js";
import { defaultDeadlines } from "../fixture.js";
import type { Test } from "../tap.js";

/** A folder for each version. They are data, so they are where the sources are. */
export const FORMATS = fileURLToPath(new URL("../../../test/formats", import.meta.url));

const HALFWAY = fileURLToPath(new URL("./halfway.js", import.meta.url));
const HALFWAY_RUNS = 20;

const LARGE = Buffer.alloc(70_000, "not in its row ");
const FAR_MS = 5 * 365 * 24 * 3_600_000;

/** Leaves something of every kind in it, one transaction undecided. Never changed: another version gets a folder of its own. */
export async function fill(data: string, backup: string): Promise<void> {
  const cluster = await defaultDeadlines.open({ data, replicas: 1, chaos: true });
  await cluster.transact([{ op: "put", key: "plain", value: { text: "ä", list: [1, null, true] } }], { id: "mine" });
  await cluster.transact([
    { op: "put", key: ["parts", -1.5, "b"], value: Buffer.from("bytes") },
    { op: "put", key: "gone", value: 1 },
    { op: "put", key: "passing", value: 1, ttlMs: FAR_MS },
    { op: "put", key: "stock/1", value: 5 },
  ]);
  await cluster.del("gone");
  await cluster.constrain("stock/", { min: 0 });
  await cluster.files.write("docs/small", "small", { type: "text/x-small" });
  await cluster.files.write("docs/large", LARGE);
  await cluster.validate("n1", { rule: "max-value-bytes", bytes: 100_000 });
  await writeBackup(cluster.backup(), backup);
  // Decided, and nobody was told: a replica finds out after it is opened.
  await cluster.crash("c1", { at: "after-decision", restart: false });
  await cluster.put("late", "decided", { id: "late", deadlineMs: 500 });
  await cluster.close();
}

/** `isWhole`: the data folder, which has what happened after the backup. */
export async function expectAll(t: Test, cluster: ReturningCluster, isWhole: boolean): Promise<void> {
  t.match(await cluster.get("plain"), { value: { text: "ä", list: [1, null, true] }, version: "mine" });
  t.same((await cluster.get(["parts", -1.5, "b"])).value, Buffer.from("bytes"));
  t.match(await cluster.read(["gone", "passing"]), [{ value: undefined }, { value: 1 }]);
  t.same(await cluster.constraints(), [{ prefix: "stock/", min: 0 }]);
  t.match(await cluster.files.stat("docs/small"), { type: "text/x-small" });
  t.ok(Buffer.from(await (await cluster.files.read("docs/large")).bytes()).equals(LARGE));
  t.match(await cluster.validator("n1"), { rule: "max-value-bytes" });
  t.match(await cluster.outcome("mine"), { outcome: "committed" });
  if (isWhole) t.match(await cluster.get("late"), { value: "decided", version: "late" });
  t.match(await cluster.transact([{ op: "add", key: "stock/1", delta: -9 }]), { why: { code: "constraint" } });
  t.match(await cluster.put("new", 1), { outcome: "committed" });
  t.match(await cluster.verify(), { whole: true });
}

/**
 * A cluster that was killed while it changed an attached folder, with that folder. The files are renamed concurrently, so the kill can
 * come after the last of them. Such a run is repeated.
 */
export function leaveFolder(target: string): void {
  for (let run = 0; run < HALFWAY_RUNS; run += 1) {
    const home = mkdtempSync(join(tmpdir(), "ayes-format-"));
    const [data, site] = [join(home, "data"), join(home, "site")];
    mkdirSync(site);
    const { NODE_OPTIONS: _, ...env } = process.env;
    const { signal } = spawnSync(process.execPath, [HALFWAY, data, site], { env, stdio: "inherit" });
    const texts = Object.values(textsIn(site));
    const isHalfway = signal === "SIGKILL" && texts.includes("old") && texts.includes("new");
    if (isHalfway) pack(home, target);
    rmSync(home, { recursive: true });
    if (isHalfway) return;
  }
  throw new Error(`none of ${HALFWAY_RUNS} runs of halfway.js was killed in the middle of its change`);
}

function textsIn(folder: string): Record<string, string> {
  const names = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isFile());
  return Object.fromEntries(names.map(({ name }) => [name, readFileSync(join(folder, name), "utf8")]));
}

/** Opened again, wherever they are now: what was promised is done, and can be undone. */
export async function expectFolder(t: Test, home: string): Promise<void> {
  const [data, site] = [join(home, "data"), join(home, "site")];
  t.same(new Set(Object.values(textsIn(site))), new Set(["old", "new"]), "killed in the middle of it");
  writeFolders(
    data,
    readFolders(data).map((folder) => ({ ...folder, dir: site })),
  );
  const cluster = await defaultDeadlines.open({ data });
  t.match(await cluster.folders.list(), [{ name: "site", state: "ready", undo: { files: 5 }, conflicts: undefined }]);
  t.equal((await cluster.get("deployed")).value, true);
  t.same(textsIn(site), { a: "new", b: "new", c: "new" });
  t.equal(readFileSync(join(site, "made", "d"), "utf8"), "new");
  t.match(await cluster.folders.undo("site"), { outcome: "committed" });
  t.same(textsIn(site), { a: "old", b: "old", c: "old", gone: "old" });
  await cluster.close();
}

/** All files of a folder as one small one. */
export function pack(folder: string, target: string): void {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" }).sort();
  const files = names.filter((name) => statSync(join(folder, name)).isFile() && !/(^|\/)lock(\.mdb)?$/.test(name));
  const texts = files.map((name) => [name, readFileSync(join(folder, name)).toString("base64")]);
  writeFileSync(target, gzipSync(JSON.stringify(texts), { level: 9 }));
}

export function unpack(packed: string, folder: string): void {
  const files = JSON.parse(gunzipSync(readFileSync(packed)).toString()) as [string, string][];
  for (const [name, text] of files) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), Buffer.from(text, "base64"));
  }
}
