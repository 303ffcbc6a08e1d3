/** Attached folders: names that look the same are one, files take the place of folders, and what hangs on a file stays. */

import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { chmod, chown, readdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { TransactionFolder } from "../../../../runtime/api/folders.js";
import { make } from "../../../cli/folders.js";
import { open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const cluster = await open({ temporary: true, replicas: 1 });
t.teardown(() => cluster.close());

/** One letter, and the same one as a Mac writes it. */
const [COMPOSED, DECOMPOSED] = ["\u00fc", "u\u0308"];
let count = 0;

async function site(t: Test, files: Record<string, string>) {
  const dir = make(temporaryFolder(t), files);
  count += 1;
  const name = `site-${count}`;
  await cluster.folders.attach(name, dir);
  const within = <T>(work: (folder: TransactionFolder) => Promise<T>) =>
    cluster.transaction((t) => work(t.folder(name)));
  return { name, dir, within, text: (path: string) => readFileSync(join(dir, path), "utf8") };
}

t.test("a file is found under either form of its name, and keeps the one that it has", async (t) => {
  const old = `${DECOMPOSED}/${DECOMPOSED}.txt`;
  const { name, dir, within, text } = await site(t, {
    [old]: "old",
    "\u212a.txt": "kelvin",
    [`${DECOMPOSED}/gone`]: "g",
  });
  for (const path of [`${COMPOSED}/${COMPOSED}.txt`, old]) {
    const seen = await within(async (folder) => {
      return [await folder.exists(path), String(await folder.read(path)), (await folder.stat(path)).path];
    });
    t.match(seen, { value: [true, "old", `${COMPOSED}/${COMPOSED}.txt`] });
  }
  t.match(await within((folder) => folder.list()), {
    value: ["K.txt", `${COMPOSED}/gone`, `${COMPOSED}/${COMPOSED}.txt`],
  });
  t.match(await within((folder) => folder.list(`${DECOMPOSED}/g`)), { value: [`${COMPOSED}/gone`] });
  const written = await within(async (folder) => {
    await folder.write(`${COMPOSED}/${COMPOSED}.txt`, "new");
    await folder.write(`${COMPOSED}/more`, "beside it");
    await folder.write("K.txt", "K");
    await folder.delete(`${COMPOSED}/gone`);
  });
  t.match(written, { outcome: "committed" });
  t.same((await readdir(dir)).sort(), [".ayes", DECOMPOSED, "\u212a.txt"].sort(), "no second name");
  t.same((await readdir(join(dir, DECOMPOSED))).sort(), ["more", `${DECOMPOSED}.txt`]);
  t.equal(text(old), "new");
  t.match(await within((folder) => folder.delete(`${COMPOSED}/${COMPOSED}.txt`)), { outcome: "committed" });
  t.notOk(existsSync(join(dir, old)));
  t.match(await cluster.folders.undo(name), { outcome: "committed" });
  t.equal(text(old), "new", "undo gives it back the name that it had");
});

t.test("two files with names that look the same are refused by both names", async (t) => {
  const { within, text } = await site(t, { [COMPOSED]: "one", [DECOMPOSED]: "other", fine: "f" });
  const both = { code: "path-taken", message: /"\\u00fc" and "u\\u0308"|"u\\u0308" and "\\u00fc"/ };
  const uses: ((folder: TransactionFolder) => Promise<unknown>)[] = [
    (folder) => folder.read(COMPOSED),
    (folder) => folder.exists(DECOMPOSED),
    (folder) => folder.write(COMPOSED, "new"),
    (folder) => folder.delete(DECOMPOSED),
    (folder) => folder.list(),
  ];
  for (const use of uses) await t.rejects(within(use), both, String(use));
  t.same([text(COMPOSED), text(DECOMPOSED)], ["one", "other"]);
  t.match(await within((folder) => folder.list("f")), { value: ["fine"] }, "other files are not hindered");
});

t.test("a file takes the place of a folder, and a folder that of a file, in any order", async (t) => {
  const { name, within, text, dir } = await site(t, { a: "file", "b/deep/x": "x", "b/y": "y" });
  const swap = await within(async (folder) => {
    await folder.write("a/inner", "in a");
    await folder.write("b", "now a file");
    for (const path of ["a", "b/deep/x", "b/y"]) await folder.delete(path);
  });
  t.match(swap, { outcome: "committed" });
  t.same([text("a/inner"), text("b")], ["in a", "now a file"]);
  t.match(await cluster.folders.undo(name), { outcome: "committed" });
  t.same([text("a"), text("b/deep/x"), text("b/y")], ["file", "x", "y"]);
  const partly = within(async (folder) => {
    await folder.write("b", "now a file");
    await folder.delete("b/y");
  });
  await t.rejects(partly, { code: "path-taken", message: /a folder that contains "b\/deep\/x"/ });
  t.equal(text("b/y"), "y");
  t.same(await readdir(join(dir, ".ayes", "staged")), []);
});

t.test("a replaced file keeps its owner, its group and its permissions", async (t) => {
  const { within, dir } = await site(t, { private: "old", program: "old" });
  const isRoot = process.getuid?.() === 0;
  await chmod(join(dir, "private"), 0o600);
  await chmod(join(dir, "program"), 0o755);
  if (isRoot) await chown(join(dir, "private"), 1234, 5678);
  await within(async (folder) => {
    for (const path of ["private", "program", "fresh"]) await folder.write(path, "new");
  });
  const facts = async (path: string) => {
    const { mode, uid, gid } = await stat(join(dir, path));
    return { mode: mode & 0o777, uid, gid };
  };
  t.match(await facts("program"), { mode: 0o755 });
  t.match(await facts("private"), { mode: 0o600, ...(isRoot && { uid: 1234, gid: 5678 }) });
});

t.test("what belongs to another attached folder within is not there", async (t) => {
  const { within, dir } = await site(t, { "in/a": "a" });
  mkdirSync(join(dir, "in", ".ayes"));
  await writeFile(join(dir, "in", ".ayes", "folder.json"), "theirs");
  t.match(await within((folder) => folder.list()), { value: ["in/a"] });
  await t.rejects(
    within((folder) => folder.delete("in/.ayes/folder.json")),
    { code: "invalid" },
  );
});
