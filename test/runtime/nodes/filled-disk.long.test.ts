/** Another program fills a roomy disk at once. `test/full-disk/run.ts` tries random moments on more file systems. */

import { execFileSync } from "node:child_process";
import { existsSync, rmSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../cli/terminal/polling.js";
import { writeBackup } from "../../../runtime/cluster/maintenance/backup/backup-file.js";
import { restore } from "../../../runtime/cluster/maintenance/backup/restore.js";
import { compactFolder } from "../../../runtime/cluster/maintenance/compaction.js";
import { newId } from "../../../runtime/encoding/ids.js";
import { fileOf } from "../../../storage/lmdb/environment.js";
import { open, serve, settled } from "../../fixture.js";
import { fillUp, noDisk, smallDisk } from "../../small-disk.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const skip = noDisk(smallDisk(t, 1));
const COMMITTED = { outcome: "committed" };

/** Lowers the limit of inodes to those in use, so that a removed file frees none for long. */
function takeInodes(disk: string): void {
  const { files, ffree } = statfsSync(disk);
  execFileSync("mount", ["-o", `remount,nr_inodes=${files - ffree}`, disk]);
}

t.test("deletions commit although writes still wait for their place", { skip }, async (t) => {
  const disk = smallDisk(t, 128) ?? "";
  const data = join(disk, "data");
  let app = await open({ data, replicas: 2 });
  t.teardown(() => app.close());
  const value = "x".repeat(1000);
  for (let part = 0; part < 20; part += 1)
    await app.transact(Array.from({ length: 100 }, (_, index) => ({ op: "put", key: `${index}-${part}`, value })));
  fillUp(disk);
  t.match(await app.del("0-0"), COMMITTED);
  for (let bytes = 2 ** 19, count = 0; bytes > 100; count += 1)
    if ((await app.put(`new-${count}`, "x".repeat(bytes))).outcome !== "committed") bytes /= 2;

  const server = await serve(app);
  const send = (method: string, body?: string) =>
    fetch(`${server.url}/v1/keys/1-0`, { method, headers: { "idempotency-key": newId() }, ...(body && { body }) });
  t.equal((await send("DELETE")).status, 200, "the record of an idempotency key does not stop a deletion");
  t.match(await (await send("PUT", JSON.stringify(value.repeat(500)))).text(), /disk-full/);
  await server.close();

  await app.close();
  fillUp(disk);
  takeInodes(disk);
  app = await open({ data });
  t.match(await app.del("2-0"), COMMITTED, "a start needs no new file");
  t.equal((await app.get("99-19")).value, value);
});

t.test("a compaction that can gain nothing does not give the reserve away", { skip }, async (t) => {
  const disk = smallDisk(t, 8) ?? "";
  const data = join(disk, "data");
  const app = await open({ data, replicas: 1 });
  await app.put("a", 1);
  await app.close();
  const sizeOf = (): number => statSync(fileOf(join(data, "nodes", "n1"))).size;
  const before = sizeOf();
  fillUp(disk);
  await compactFolder(data);
  t.equal(sizeOf(), before);
});

t.test("a first open on a nearly full disk fails with disk-full, and works when there is room", { skip }, async (t) => {
  const disk = smallDisk(t, 8) ?? "";
  const data = join(disk, "data");
  for (const kib of [0, 12, 28]) {
    writeFileSync(join(disk, "left"), Buffer.alloc(kib * 1024, 1));
    const giveBack = fillUp(disk);
    rmSync(join(disk, "left"));
    await t.rejects(open({ data, replicas: 1 }), { code: "disk-full" }, `${kib} KiB`);
    giveBack();
  }
  const app = await open({ data, replicas: 1 });
  t.match(await app.put("a", 1), COMMITTED);
  await app.close();
});

t.test("a restored cluster starts on a full disk, and a node process restarts without inodes", { skip }, async (t) => {
  const [disk, file] = [smallDisk(t, 64) ?? "", join(temporaryFolder(t), "backup")];
  const data = join(disk, "data");
  const original = await open({ temporary: true, replicas: 1 });
  await original.put("a", 1);
  await writeBackup(original.backup(), file);
  await original.close();
  const restoring = () => restore(file, data, {}, { what: "restore", done: 0, of: 0 });
  let giveBack = fillUp(disk);
  await t.rejects(restoring(), { code: "disk-full" });
  giveBack();
  await restoring();

  giveBack = fillUp(disk);
  const app = await open({ data, hosts: "processes", chaos: true });
  t.teardown(() => app.close());
  t.match(await app.del("a"), COMMITTED);
  await settled(app);
  giveBack();
  const socket = join(data, "links", "n1");
  await app.crash("n1", { restart: false });
  t.ok(existsSync(socket));
  rmSync(socket);
  takeInodes(disk);
  await app.restart("n1");
  await until("a write commits without a journal", async () => (await app.put("b", 2)).outcome === "committed");
});
