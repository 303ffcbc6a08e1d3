/** An attached folder and `ayes cp` write only names that the local disk can create and keep apart. */

import { existsSync, readdirSync } from "node:fs";
import { join, sep } from "node:path";
import { copy, endsOf } from "../../cli/statements/families/files/copy.js";
import { Transfer } from "../../cli/statements/families/files/transfer.js";
import type { TransactionFolder } from "../../runtime/api/folders.js";
import { open } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, type Test, t } from "../tap.js";
import { type Contents, contentsOf, make } from "./folders.js";
import { APFS, type Disk, EXFAT, playDisk } from "./played-disk.js";

const cluster = await open({ temporary: true, replicas: 1 });
t.teardown(() => cluster.close());

const onLinux = { skip: process.platform !== "linux" && "the test needs a disk that takes every name" };
const NOT_ON_WINDOWS = [
  "what?",
  'a"b',
  "a<b",
  "a|b",
  "a*",
  "a\tb",
  "dot.",
  "space ",
  "dot./file",
  "CON",
  "nul.txt",
  "a/Com1.tar.gz",
];
const ESCAPES = ["..\\outside", "a\\b", "C:file", "file:stream"];
let count = 0;

function localFolder(t: Test, contents: Contents, disk?: Disk): string {
  const dir = make(join(temporaryFolder(t), "local"), contents);
  if (disk) playDisk(t, dir, disk);
  return dir;
}

function visibleIn(dir: string): Contents {
  const files = Object.entries(contentsOf(dir)).map(([path, text]) => [path.replaceAll(sep, "/"), text]);
  return Object.fromEntries(files.filter(([path]) => !path?.startsWith(".ayes/")));
}

/** Returns a function that writes these paths, and deletes those that begin with a minus, in one transaction. */
async function attached(dir: string) {
  count += 1;
  const name = `folder-${count}`;
  await cluster.folders.attach(name, dir);
  const change = async (folder: TransactionFolder, paths: string[]): Promise<void> => {
    for (const path of paths) await (path.startsWith("-") ? folder.delete(path.slice(1)) : folder.write(path, "new"));
  };
  return (...paths: string[]) => cluster.transaction((t) => change(t.folder(name), paths));
}

/** Stores these files in the cluster, each with its path as its content, and returns their folder. */
async function stored(...paths: string[]): Promise<string> {
  count += 1;
  await cluster.transaction(async (t) => {
    for (const path of paths) await t.files.write(`site-${count}/${path}`, path);
  });
  return `ayes:site-${count}/`;
}

function cp(source: string, target: string, options: { recursive?: boolean; delete?: boolean } = { recursive: true }) {
  return copy(cluster, endsOf(source, target, options), options, new Transfer());
}

function refusal(file: string, detail: string): object {
  return { outcome: "aborted", why: { code: "path-taken", file, detail: contains(detail) } };
}

t.test("an attached folder that ignores case votes no for a second spelling", async (t) => {
  const before = { "Images/logo.png": "old", "Readme.md": "old", Ärger: "old" };
  const dir = localFolder(t, before, APFS);
  const change = await attached(dir);
  t.match(await change("readme.md"), refusal("readme.md", 'from the existing "Readme.md"'));
  t.match(await change("-README.md"), refusal("README.md", 'from the existing "Readme.md"'));
  t.match(await change("-Readme.md", "README.md"), refusal("README.md", 'from the existing "Readme.md"'));
  t.match(await change("images/team.png"), refusal("images/team.png", 'from the existing "Images"'));
  t.match(await change("ärger"), refusal("ärger", "from the existing"));
  t.match(await change("new/a", "new/A"), refusal("new/A", 'distinguish "A" from "a"'));
  t.match(await change("x", "X/y"), refusal("X/y", 'distinguish "X" from "x"'));
  t.same(visibleIn(dir), before);
  t.match(await change("Readme.md", "Images/team.png", "-Ärger"), { outcome: "committed" });
  t.same(visibleIn(dir), { "Images/logo.png": "old", "Images/team.png": "new", "Readme.md": "new" });
  t.same(
    readdirSync(join(dir, ".ayes")).filter((name) => name.startsWith("trial")),
    [],
  );
});

t.test("an attached folder on exFAT votes no for what that disk cannot hold", onLinux, async (t) => {
  const dir = localFolder(t, { notes: "old" }, EXFAT);
  const change = await attached(dir);
  t.match(await change("fine", "12:30.log"), refusal("12:30.log", "cannot store the name"));
  t.match(await change("notes."), refusal("notes.", 'from the existing "notes"'));
  t.match(await change("a", "a."), refusal("a.", 'distinguish "a." from "a"'));
  t.same(visibleIn(dir), { notes: "old" });
});

t.test("a disk that takes every name gets every name", onLinux, async (t) => {
  const names = [...NOT_ON_WINDOWS.filter((name) => name !== "dot."), ...ESCAPES, "same", "SAME", "REPORT~1"];
  const [dir, copied] = [localFolder(t, { Same: "old" }), localFolder(t, {})];
  t.match(await (await attached(dir))(...names), { outcome: "committed" });
  t.same(Object.keys(visibleIn(dir)).sort(), [...names, "Same"].sort());
  await cp(await stored(...names), copied);
  t.same(Object.keys(visibleIn(copied)).sort(), [...names].sort());
});

t.test("on Windows, an attached folder refuses the names that Windows forbids", onLinux, async (t) => {
  const dir = localFolder(t, { "aux.txt": "old" });
  const change = await attached(dir);
  t.intercept(process, "platform", { value: "win32" });
  for (const path of ESCAPES)
    await t.rejects(change(path), { code: "invalid", message: /Windows does not allow/ }, path);
  for (const path of NOT_ON_WINDOWS) t.match(await change(path), refusal(path, "Windows "), path);
  t.match(await change("console.log", "com10", "-aux.txt"), { outcome: "committed" }, "an old file can be deleted");
  t.same(visibleIn(dir), { com10: "new", "console.log": "new" });
});

t.test("on Windows, cp names every forbidden name, and the cluster still serves those files", onLinux, async (t) => {
  const names = [...NOT_ON_WINDOWS.filter((name) => name !== "dot."), ...ESCAPES];
  const [source, dir] = [await stored("fine", ...names), localFolder(t, {})];
  t.intercept(process, "platform", { value: "win32" });
  const { message } = await cp(source, dir).then(
    () => new Error("it was copied"),
    (error: Error) => error,
  );
  t.same(
    names.filter((name) => !message.includes(`${JSON.stringify(name)}: Windows `)),
    [],
  );
  await t.rejects(cp(`${source}..\\outside`, dir, {}), /Windows does not allow/);
  t.same(readdirSync(dir), []);
  await cp(`${source}..\\outside`, join(dir, "renamed"), {});
  t.same(visibleIn(dir), { renamed: "..\\outside" });
});

t.test("cp changes nothing if the disk cannot keep two files apart, or cannot create one", onLinux, async (t) => {
  const dir = localFolder(t, { old: "old" }, EXFAT);
  const mirror = { recursive: true, delete: true };
  await t.rejects(
    cp(await stored("a/Logo.png", "a/logo.png"), dir, mirror),
    /"a\/logo.png": this disk does not distinguish/,
  );
  await t.rejects(cp(await stored("fine", "12:30.log"), dir, mirror), /"12:30.log": this disk cannot store/);
  t.same(readdirSync(dir), ["old"]);
});

t.test("a mirror on a disk that ignores case follows a change of case", async (t) => {
  const before = {
    "Images/Icons/Same.png": "images/icons/same.png",
    "Images/CHANGED.png": "old",
    "Images/extra.png": "old",
  };
  const dir = localFolder(t, before, APFS);
  const paths = ["images/changed.png", "images/icons/same.png", "images/new.png"];
  t.match(await cp(await stored(...paths), dir, { recursive: true, delete: true }), {
    written: 2,
    same: 1,
    deleted: 1,
  });
  t.same(visibleIn(dir), Object.fromEntries(paths.map((path) => [path, path])));
});

t.test("a mirror renames only the entry that the disk takes for the new name", onLinux, async (t) => {
  const before = { "M².txt": "other", "m2.txt": "old", "Maße/a": "other", "masse/a": "old" };
  const dir = localFolder(t, before, APFS);
  const paths = ["M2.txt", "Masse/a", "Maße/a"];
  await cp(await stored(...paths), dir, { recursive: true, delete: true });
  t.same(visibleIn(dir), Object.fromEntries(paths.map((path) => [path, path])));
});

t.test("a mirror on a disk that distinguishes case replaces the old folder", onLinux, async (t) => {
  const dir = localFolder(t, { "Images/logo.png": "images/logo.png" });
  t.match(await cp(await stored("images/logo.png"), dir, { recursive: true, delete: true }), {
    written: 1,
    deleted: 1,
  });
  t.notOk(existsSync(join(dir, "Images")));
});
