/** What root creates in the data folder of a service belongs to the service afterwards, and nothing else changes its owner. */

import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { lockFolder } from "../../../../runtime/cluster/data-folder/lock-file.js";
import { MAIN } from "../../../cli/ayes.js";
import { gateSample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const SERVICE = 4711;
const AS_SERVICE = { uid: SERVICE, gid: SERVICE };
const place = temporaryFolder(t);
fs.chmodSync(place, 0o755);
const canSwitch = process.getuid?.() === 0 && spawnSync(process.execPath, [MAIN, "--version"], AS_SERVICE).status === 0;
const asRoot = { skip: !canSwitch && "needs root, and a checkout that other users can read" };

function ayes(user: object, ...words: string[]): string {
  const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...words], { ...user, cwd: place });
  if (status !== 0) throw new Error(`ayes ${words.join(" ")}: ${stderr}`);
  return stdout.toString().trim();
}

const execute = (user: object, data: string, statements: string, ...words: string[]): string =>
  ayes(user, "--data", data, "--port", "0", "--quiet", "--execute", statements, ...words);

function folderOf(name: string, uid: number, mode: number): string {
  const folder = join(place, name);
  fs.mkdirSync(folder);
  fs.chownSync(folder, uid, SERVICE);
  fs.chmodSync(folder, mode);
  return folder;
}

const ofRoot = (folder: string): string[] =>
  fs.readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => !fs.lstatSync(join(folder, name)).uid);

t.test("a volume that the service enters through its group, with a node on another disk", asRoot, async (t) => {
  const [data, disk] = [folderOf("volume", 0, 0o775), folderOf("disk", SERVICE, 0o700)];
  const large = [..."abcdef"].map((key) => `put ${key} ${key.repeat(900_000)}\n`).join("");
  ayes(
    { ...AS_SERVICE, input: `put stock 5\n${large}del a b c d e f` },
    "--data",
    data,
    "--port",
    "0",
    "--replicas",
    "2",
  );
  fs.renameSync(join(data, "nodes", "n2"), disk);
  fs.symlinkSync(disk, join(data, "nodes", "n2"));
  fs.lchownSync(join(data, "nodes", "n2"), SERVICE, SERVICE);
  fs.writeFileSync(join(place, "large"), randomBytes(200_000));

  t.match(ayes({}, "compact", data), /n2: .* reclaimed/);
  t.same([ofRoot(data), ofRoot(disk)], [[], []], "compact");
  execute({}, data, "node replace n2; write large --file large; node add n3; node remove n3");
  t.same([ofRoot(data), ofRoot(disk)], [[], []], "changes of nodes and a large file");
  fs.rmSync(join(disk, "lmdb", "lock.mdb"));
  ayes({}, "backup", data, "backup.ayes");
  ayes({}, "token", "add", "ann", "--role", "admin", "--data", data);
  t.same([ofRoot(data), ofRoot(disk)], [[], []], "backup and token");
  t.equal(execute(AS_SERVICE, data, "get stock"), "5");
});

for (const [name, uid, mode] of gateSample([
  ["the service", SERVICE, 0o700],
  ["its group", 0, 0o770],
  ["its group, which others may list", 0, 0o2775],
] as const)) {
  t.test(`a restore into an empty folder of ${name}`, asRoot, async (t) => {
    const data = folderOf(`restored-${uid}-${mode}`, uid, mode);
    ayes({}, "restore", "backup.ayes", data);
    ayes({}, "token", "add", "ann", "--role", "admin", "--data", data);
    t.equal(execute(AS_SERVICE, data, "get stock"), "5");
    t.match(ayes(AS_SERVICE, "token", "list", "--data", data), /ann/);
  });
}

t.test("a cluster that root has created in the folder of a group stays private", asRoot, async (t) => {
  const data = folderOf("private", 0, 0o770);
  execute({}, data, "put secret 1", "--replicas", "1");
  ayes({}, "token", "add", "ann", "--role", "admin", "--data", data);
  ayes({}, "compact", data);
  t.same(
    ["nodes", "tokens.json"].map((name) => fs.statSync(join(data, name)).mode & 0o077),
    [0, 0],
  );
});

t.test("an application that exits without closing", asRoot, async (t) => {
  const data = folderOf("exited", SERVICE, 0o700);
  const entry = JSON.stringify(import.meta.resolve("ayes"));
  const program = `import(${entry}).then(({ open }) => open({ data: process.argv[1], replicas: 1 })).then(() => process.exit())`;
  t.equal(spawnSync(process.execPath, ["-e", program, data]).status, 0);
  t.equal(execute(AS_SERVICE, data, "put stock 6; get stock").at(-1), "6");
});

t.test("links and root's older files keep their owners", asRoot, async (t) => {
  const [data, outside] = [folderOf("linked", SERVICE, 0o700), folderOf("outside", 0, 0o700)];
  const files = [join(outside, "soft"), join(outside, "hard"), join(data, "older")] as const;
  for (const file of files) fs.writeFileSync(file, "");
  const unlock = lockFolder(data);
  fs.symlinkSync(outside, join(data, "nodes"));
  fs.symlinkSync(files[0], join(data, "soft"));
  fs.linkSync(files[1], join(data, "hard"));
  fs.writeFileSync(join(data, "new"), "");
  fs.linkSync(join(data, "new"), join(data, "twin"));
  unlock();
  t.same(
    [outside, ...files, join(data, "new")].map((path) => fs.statSync(path).uid),
    [0, 0, 0, 0, SERVICE],
  );
});
