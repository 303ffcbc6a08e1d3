/** A real cluster maintains its data folder under the rules that Windows has for open files. */

import fs from "node:fs";
import { join } from "node:path";
import { rights } from "../../cli/commands/doctor/folder.js";
import { placeOf } from "../../cli/terminal/place.js";
import type { ReturningCluster } from "../../runtime/client.js";
import { lockFolder, noteUrl } from "../../runtime/cluster/data-folder/lock-file.js";
import { RollingFile } from "../../runtime/cluster/data-folder/rolling-file.js";
import { changeTokens, requiresTokens } from "../../runtime/cluster/data-folder/token-file.js";
import { writeBackup } from "../../runtime/cluster/maintenance/backup/backup-file.js";
import { restore } from "../../runtime/cluster/maintenance/backup/restore.js";
import { compactFolder } from "../../runtime/cluster/maintenance/compaction.js";
import { ContentReader } from "../../storage/contents/content-reader.js";
import { contentsFolder, FolderContents, REPLACED, stagedFolder } from "../../storage/contents/contents.js";
import { openLocked } from "../../storage/system.js";
import { open, settled } from "../fixture.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";
import { playWindows, NO_WINDOWS_RULES as skip, UNMOVABLE } from "./windows-rules.js";

const root = join(temporaryFolder(t), "Jörg");
if (!skip) playWindows(root);

const BYTES = Buffer.alloc(1_500_000, "tea");
const KEYS = ["a", "b", "c", "d", "e", "f"];

function newFolder(): string {
  return fs.mkdtempSync(join(root, "folder-"));
}

async function restartsOf(cluster: Pick<ReturningCluster, "status">): Promise<number> {
  return (await cluster.status()).nodes.reduce((sum, { restarts }) => sum + restarts, 0);
}

t.test("a download lasts through uploads, deletions and changes of its replica", { skip }, async (t) => {
  const data = newFolder();
  const cluster = await open({ data, replicas: 2, aborts: "throw" });
  t.teardown(() => cluster.close());
  await cluster.files.write("ann", BYTES);

  await t.test("the same bytes are uploaded again, also while they are staged and after their deletion", async (t) => {
    const staged = await cluster.files.stage(BYTES);
    await cluster.files.write("bob", staged);
    const download = await cluster.files.read("ann");
    await cluster.files.write("eve", BYTES);
    await cluster.files.release(staged);
    const second = await cluster.files.read("ann");
    for (const path of ["ann", "bob", "eve"]) await cluster.files.delete(path);
    await settled(cluster);
    await cluster.files.write("ann", BYTES);
    for (const reading of [download, second]) t.ok(BYTES.equals(await reading.bytes()));
    t.equal(await restartsOf(cluster), 0);
  });

  await t.test("the replica is repaired, replaced and removed", async (t) => {
    const download = await cluster.files.read("ann", { replica: "n2" });
    const { kept = "" } = await cluster.repair("n2", { force: true });
    t.same(fs.readdirSync(contentsFolder(kept)), [download.digest], "the old storage is kept whole");
    const second = await cluster.files.read("ann", { replica: "n2" });
    await cluster.nodes.replace("n2");
    const third = await cluster.files.read("ann", { replica: "n2" });
    await cluster.nodes.remove("n2");
    await cluster.nodes.add("n2");
    for (const reading of [download, second, third]) t.ok(BYTES.equals(await reading.bytes()));
  });

  await t.test("a repair that another program blocks says so, and leaves the replica serving", async (t) => {
    const holder = fs.openSync(join(data, "nodes", "n2", "node.json"), UNMOVABLE);
    await t.rejects(cluster.repair("n2", { force: true }), { code: "unavailable", message: /n2 is open in a program/ });
    fs.closeSync(holder);
    t.ok(BYTES.equals(await (await cluster.files.read("ann", { replica: "n2" })).bytes()));
  });

  await t.test("a backup is written and restored", async (t) => {
    const [file, restored] = [join(newFolder(), "backup"), newFolder()];
    await writeBackup(cluster.backup(), file);
    t.match(await restore(file, restored, {}, { what: "restore", done: 0, of: 0 }), { files: 1 });
  });
});

t.test("compaction shrinks a running and a stopped cluster", { skip }, async (t) => {
  const data = newFolder();
  const options = { data, replicas: 1, chaos: true, settings: { retainedChanges: 1 } };
  const wasted = async (): Promise<ReturningCluster> => {
    const cluster = await open(options);
    t.teardown(() => cluster.close());
    for (const key of KEYS) await cluster.put(key, "x".repeat(500_000));
    // A restart moves the values from the journal into LMDB.
    await cluster.crash("n1");
    await settled(cluster);
    for (const key of KEYS) await cluster.del(key);
    await cluster.put("kept", 1);
    return cluster;
  };
  const running = await wasted();
  const [live] = await running.compact("n1").finally(() => running.close());
  t.ok(live && live.after < live.before / 2, JSON.stringify(live));
  await (await wasted()).close();
  const stopped = (await compactFolder(data)).find(({ node }) => node === "n1");
  t.ok(stopped && stopped.after < stopped.before / 2, JSON.stringify(stopped));
});

t.test("a content survives a crash between the two steps of its replacement", { skip }, async (t) => {
  const [node, digest] = [newFolder(), "1".repeat(64)];
  fs.mkdirSync(contentsFolder(node));
  fs.writeFileSync(join(contentsFolder(node), digest + REPLACED), "bytes");
  const reader = await ContentReader.open(node, digest);
  t.equal(reader?.size, 5, "a download finds it meanwhile");
  await reader?.close();
  const contents = new FolderContents(node);
  t.same(contents.all(), [digest]);
  t.same(fs.readdirSync(contentsFolder(node)), [digest]);

  fs.writeFileSync(join(stagedFolder(node), digest), "bytes");
  const holder = fs.openSync(join(contentsFolder(node), digest), UNMOVABLE);
  t.equal(contents.take(digest), false, "the replica votes no while another program holds the content");
  fs.closeSync(holder);
  t.equal(contents.take(digest), true);
});

t.test("commands find the owner of a locked folder, and no owner that has left", { skip }, async (t) => {
  const data = newFolder();
  const { AYES_URL: _, ...env } = process.env;
  t.intercept(process, "env", { value: { ...env, AYES_DATA: data } });
  const unlock = lockFolder(data);
  noteUrl(data, "http://127.0.0.1:1");
  t.equal(placeOf(undefined), "http://127.0.0.1:1");
  t.throws(() => lockFolder(data), { code: "in-use", message: /already open in this process/ });
  unlock();
  t.same(fs.readdirSync(data), []);
});

t.test("a folder is locked and unlocked although the copy of its note cannot be written", { skip }, async (t) => {
  const data = newFolder();
  fs.writeFileSync(join(data, "lock.note"), "");
  const holder = openLocked(join(data, "lock.note"));
  t.teardown(() => holder && fs.closeSync(holder.file));
  lockFolder(data)();
  t.same(fs.readdirSync(data), ["lock.note"]);
});

t.test("tokens change, and a trace loses no line while another program reads it", { skip }, async (t) => {
  const data = newFolder();
  const token = { name: "ann", role: "reader", digest: "1".repeat(64), createdAt: 1 } as const;
  await Promise.all([changeTokens(data, () => [token]), changeTokens(data, () => [token])]);
  t.ok(requiresTokens(data));
  await changeTokens(data, () => [], "allowed");
  t.notOk(requiresTokens(data));

  const trace = new RollingFile(join(data, "trace"), 1);
  fs.writeFileSync(join(data, "trace.old"), "0");
  const reader = fs.openSync(join(data, "trace.old"), "r");
  for (const line of ["1", "2", "3"]) trace.append([line]);
  t.same(trace.entries(Number), [0, 1, 2, 3]);
  fs.closeSync(reader);
  trace.append(["4"]);
  t.same(trace.entries(Number), [1, 2, 3, 4]);
  trace.close();
});

t.test("doctor prescribes nothing for the modes of Windows", { skip }, async (t) => {
  const folder = newFolder();
  const found = await rights.look({ folder, ground: folder, owner: undefined, flags: {}, host: "", port: 0 });
  t.same(found, [
    { says: `not checked: Ayes cannot read the access lists of Windows. \`icacls "${folder}"\` shows them` },
  ]);
});
