/** Files on systems that this test does not run on: each is played by its name and by what its calls answer. */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { contentsFolder, FolderContents, stagedFolder } from "../../storage/contents/contents.js";
import { MarkWriter, writeDurably } from "../../storage/guard.js";
import {
  flushFolder,
  folderFlushed,
  linkOrCopy,
  openLocked,
  removeLocked,
  replaceFile,
  socketPath,
} from "../../storage/system.js";
import { type Test, t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

type Call = "fsyncSync" | "linkSync" | "openSync" | "renameSync";

/** Until the test is over, this is another system, and a call fails with a code whenever `fails` says so. */
function play(t: Test, platform: NodeJS.Platform, call: Call, fails: (...args: never[]) => string | false): void {
  t.intercept(process, "platform", { value: platform });
  const real = fs[call] as (...args: unknown[]) => unknown;
  const played = (...args: unknown[]) => {
    const code = fails(...(args as never[]));
    if (code) throw Object.assign(new Error(`${code}: ${call}`), { code });
    return Reflect.apply(real, fs, args);
  };
  Object.assign(fs, { [call]: played });
  syncBuiltinESMExports();
  t.teardown(() => {
    Object.assign(fs, { [call]: real });
    syncBuiltinESMExports();
  });
}

t.test("Windows flushes no folder, and refuses in several ways", async (t) => {
  for (const code of ["EPERM", "EACCES", "EISDIR"]) {
    await t.test(code, async (t) => {
      const folder = temporaryFolder(t);
      play(t, "win32", "openSync", (path: string, flags: unknown) => path === folder && flags === "r+" && code);
      flushFolder(folder);
      await folderFlushed(folder);
      writeDurably(folder, "file", "text");
      t.equal(fs.readFileSync(join(folder, "file"), "utf8"), "text");
    });
  }
  await t.test("but what is wrong otherwise is told", async (t) => {
    const folder = temporaryFolder(t);
    play(t, "win32", "openSync", () => "EIO");
    t.throws(() => flushFolder(folder), { code: "EIO" });
  });
  await t.test("and elsewhere a flush that is refused is an error", async (t) => {
    const folder = temporaryFolder(t);
    play(t, "linux", "fsyncSync", () => "EPERM");
    t.throws(() => flushFolder(folder), { code: "EPERM" });
  });
});

t.test("Windows replaces no file that somebody reads; that passes", async (t) => {
  const folder = temporaryFolder(t);
  const [source, target] = [join(folder, "source"), join(folder, "target")];
  fs.writeFileSync(source, "new");
  fs.writeFileSync(target, "old");
  let refusals = 3;
  await t.test("there", async (t) => {
    play(t, "win32", "renameSync", () => refusals-- > 0 && "EPERM");
    replaceFile(source, target);
    t.equal(fs.readFileSync(target, "utf8"), "new");
  });
  await t.test("elsewhere it does not", async (t) => {
    play(t, "linux", "renameSync", () => "EPERM");
    t.throws(() => replaceFile(target, source), { code: "EPERM" });
  });
});

t.test("a lock is asked for as each system has it", async (t) => {
  const EXLOCK = { darwin: 0x20, freebsd: 0x20, win32: 0x10000000 };
  for (const [platform, flag] of Object.entries(EXLOCK)) {
    await t.test(platform, async (t) => {
      const path = join(temporaryFolder(t), "lock");
      fs.writeFileSync(path, "");
      let taken: string | false = false;
      const refused = (_path: string, flags: number) => (flags & flag) !== 0 && taken;
      play(t, platform as NodeJS.Platform, "openSync", refused);
      const locked = openLocked(path);
      t.match(locked, { kept: true });
      taken = platform === "win32" ? "EBUSY" : "EAGAIN";
      t.equal(openLocked(path), undefined);
      taken = "ENOTSUP";
      const open = openLocked(path);
      t.match(open, { kept: false }, "a file system without locks");
      taken = "EACCES";
      t.throws(() => openLocked(path), { code: "EACCES" });
      if (open) fs.closeSync(open.file);
      if (locked) removeLocked(path, locked.file);
      t.notOk(fs.existsSync(path));
    });
  }
});

t.test("where a file has one name only, contents are copied", async (t) => {
  const node = temporaryFolder(t);
  const digest = "1".repeat(64);
  play(t, process.platform, "linkSync", (source: string) => (fs.existsSync(source) ? "EPERM" : "ENOENT"));
  const contents = new FolderContents(node);
  t.notOk(contents.take(digest), "there is nothing to copy yet");
  fs.writeFileSync(join(stagedFolder(node), digest), "bytes");
  t.ok(contents.take(digest));
  t.ok(contents.take(digest), "and again");
  contents.flush();
  t.same(fs.readdirSync(contentsFolder(node)), [digest]);
  t.equal(fs.readFileSync(join(contentsFolder(node), digest), "utf8"), "bytes");
  const [source, target] = [join(stagedFolder(node), digest), join(node, "target")];
  linkOrCopy(source, target);
  t.throws(() => linkOrCopy(source, target), { code: "EEXIST" });
});

t.test("a copy that fails leaves nothing in the way", async (t) => {
  const folder = temporaryFolder(t);
  const [source, target] = [join(folder, "source"), join(folder, "target")];
  fs.writeFileSync(source, "bytes");
  play(t, process.platform, "linkSync", () => "EPERM");
  play(t, process.platform, "fsyncSync", () => "ENOSPC");
  t.throws(() => linkOrCopy(source, target), { code: "ENOSPC" });
  t.same(fs.readdirSync(folder), ["source"]);
});

t.test("on macOS a commit is flushed once more behind LMDB, before anybody hears of it", async (t) => {
  for (const platform of ["darwin", "linux"] as const) {
    await t.test(platform, async (t) => {
      const mark = new MarkWriter(temporaryFolder(t));
      mark.write({ commits: 1, bytes: 1 });
      let flushes = 0;
      play(t, platform, "fsyncSync", () => {
        flushes += 1;
        return false;
      });
      mark.write({ commits: 2, bytes: 2 });
      t.equal(flushes, platform === "darwin" ? 1 : 0);
      mark.close();
    });
  }
});

t.test("sockets lie in their folder; on Windows each has a name of its own among all", async (t) => {
  t.equal(socketPath("/data/links", "n1"), join("/data/links", "n1"));
  t.intercept(process, "platform", { value: "win32" });
  const long = "/ä".repeat(300);
  const names = [
    ["/a-b", "n1"],
    ["/a.b", "n1"],
    ["/a-b", "n2"],
    [long, "n1"],
  ].map(([folder = "", name = ""]) => socketPath(folder, name));
  for (const name of names) t.match(name, /^\\\\\.\\pipe\\ayes-[0-9a-f]{32}$/);
  t.equal(new Set(names).size, names.length);
});
