/** Whole operations under the rules that macOS and Windows have for flushes. */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { restore } from "../../runtime/cluster/maintenance/backup/restore.js";
import { fileOf } from "../../storage/lmdb/environment.js";
import { dropReserve } from "../../storage/lmdb/space.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import type { Storage } from "../../storage/storage.js";
import { open } from "../fixture.js";
import { type Test, t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const onLinux = { skip: process.platform !== "linux" && "the test reads /proc" };

/** Until the test ends, this is another system, and `onFlush` runs before each flush of Node. */
async function play(t: Test, platform: NodeJS.Platform, onFlush: (file: number) => void): Promise<void> {
  // lmdb chooses its binary by the platform, so it has to be loaded first.
  opened(temporaryFolder(t)).close();
  const handle = await fs.promises.open(process.execPath);
  const handles = Object.getPrototypeOf(handle);
  await handle.close();
  for (const [owner, name] of [
    [fs, "fsyncSync"],
    [fs, "fdatasyncSync"],
    [handles, "sync"],
    [handles, "datasync"],
  ]) {
    const real = owner[name];
    owner[name] = function (this: { fd: number }, file?: number): unknown {
      onFlush(file ?? this.fd);
      return real.call(this, file);
    };
    t.teardown(() => {
      owner[name] = real;
      syncBuiltinESMExports();
    });
  }
  syncBuiltinESMExports();
  t.intercept(process, "platform", { value: platform });
}

function requireWritable(file: number): void {
  const [, flags = ""] = /^flags:\s+(\d+)/m.exec(fs.readFileSync(`/proc/self/fdinfo/${file}`, "utf8")) ?? [];
  const isWritable = (Number.parseInt(flags, 8) & (fs.constants.O_WRONLY | fs.constants.O_RDWR)) !== 0;
  if (!isWritable) throw Object.assign(new Error("EPERM: operation not permitted, fsync"), { code: "EPERM" });
}

function opened(folder: string): Storage {
  const storage = openLmdb({ folder, identity: { cluster: "abc", node: "n1" }, create: true });
  Array.from(storage.replay());
  return storage;
}

t.test(
  "on macOS, the journal empties the disk's cache once per commit, and LMDB's commit gets a flush of its own",
  async (t) => {
    let flushes = 0;
    await play(t, "darwin", () => {
      flushes += 1;
    });
    const storage = opened(temporaryFolder(t));
    const flushesOf = (work: () => void): number => {
      flushes = 0;
      work();
      return flushes;
    };
    const commit = (): void => storage.commit({ records: [], writes: [{ key: "a", value: "1", version: "t" }] });
    commit();
    t.equal(flushesOf(commit), 1);
    t.equal(
      flushesOf(() => storage.settle()),
      1,
    );
    storage.close();
  },
);

t.test("on Windows, a backup with a file is restored to every replica", onLinux, async (t) => {
  const folder = temporaryFolder(t);
  const [backup, data] = [join(folder, "backup"), join(folder, "data")];
  const app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  await app.files.write("large", Buffer.alloc(300_000, "tea"));
  await fs.promises.writeFile(backup, app.backup());
  await app.close();
  await play(t, "win32", requireWritable);
  await restore(backup, data, { replicas: 2 }, { what: "restore", done: 0, of: 0 });
  const sizes = fs
    .readdirSync(data, { recursive: true, encoding: "utf8" })
    .map((path) => fs.statSync(join(data, path)).size);
  t.equal(sizes.filter((size) => size === 300_000).length, 2);
});

t.test("on Windows, a store is shortened only while it is closed", onLinux, async (t) => {
  await play(t, "win32", requireWritable);
  const folder = temporaryFolder(t);
  opened(folder).close();
  const sizeOf = (): number => fs.statSync(fileOf(folder)).size;
  const [normal, long] = [sizeOf(), sizeOf() + 2 ** 23];
  fs.truncateSync(fileOf(folder), long);
  opened(folder).close();
  t.equal(sizeOf(), long, "Windows would refuse to shorten the mapped file");
  dropReserve(folder);
  t.ok(sizeOf() < normal);
});
