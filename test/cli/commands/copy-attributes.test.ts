/** What `ayes cp` keeps beside the bytes of files: permissions, times, spellings, and what belongs to attached folders. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { copyWithin } from "../../../cli/statements/families/files/copy.js";
import { downloadFile, downloadFolder } from "../../../cli/statements/families/files/download.js";
import { Landing } from "../../../cli/statements/families/files/landing.js";
import { Outbox } from "../../../cli/statements/families/files/outbox.js";
import { Transfer } from "../../../cli/statements/families/files/transfer.js";
import { uploadFolder } from "../../../cli/statements/families/files/upload.js";
import { allowAnonymous } from "../../../runtime/server/access/token-desk.js";
import { open, serve } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { MAIN } from "../ayes.js";
import { contentsIn, contentsOf, make } from "../folders.js";

const folder = temporaryFolder(t);
const cluster = await open({ temporary: true, replicas: 1 });
// Some commands run as another user.
await allowAnonymous((await cluster.status()).data);
const serving = await serve(cluster);
t.teardown(async () => {
  await serving.close();
  await cluster.close();
});

const how = (more: object = {}) => ({ transfer: new Transfer(), ...more });
const modeOf = (...path: string[]) => (statSync(join(...path)).mode & 0o777).toString(8);
/** Nobody. */
const OTHER = 65_534;
const isRoot = process.getuid?.() === 0;
const withModes = { skip: process.platform === "win32" && "Windows has no permissions of this kind" };

t.test("permissions and times go into the cluster and out again", withModes, async (t) => {
  const umask = process.umask(0o022);
  t.teardown(() => process.umask(umask));
  const modes = { "run.sh": 0o755, "key.pem": 0o600, "read-only": 0o444, page: 0o644 };
  const site = make(join(folder, "site"), Object.fromEntries(Object.keys(modes).map((name) => [name, name])));
  for (const [name, mode] of Object.entries(modes)) {
    chmodSync(join(site, name), mode);
    utimesSync(join(site, name), 1000, 1_577_934_245.678);
  }
  await uploadFolder(cluster, site, "site/", how());
  t.match(await cluster.files.stat("site/run.sh"), { mode: 0o755, modifiedAt: 1_577_934_245_678 });
  await copyWithin(cluster, "site/", "within/", false);
  const back = join(folder, "back");
  await downloadFolder(cluster, "within/", back, how());
  for (const [name, mode] of Object.entries(modes)) {
    t.equal(modeOf(back, name), mode.toString(8), name);
    t.equal(Math.floor(statSync(join(back, name)).mtimeMs), 1_577_934_245_678, name);
  }
  process.umask(0o077);
  await downloadFolder(cluster, "site/", join(folder, "careful"), how());
  t.equal(modeOf(folder, "careful", "run.sh"), "700", "whoever wants less gets less");
  t.match(await uploadFolder(cluster, site, "site/", how()), { written: 0, same: 4 });
  chmodSync(join(site, "page"), 0o755);
  t.match(await uploadFolder(cluster, site, "site/", how()), { written: 1, same: 3 }, "another mode is a change");
  await cluster.files.write("site/page", "page");
  chmodSync(join(site, "page"), 0o664);
  t.match(await uploadFolder(cluster, site, "site/", how()), { written: 0 }, "without a mode it is an ordinary file");
});

t.test("a file that is replaced keeps its permissions, and is never open to others", withModes, async (t) => {
  await cluster.files.write("keep/key.pem", "new key", { mode: 0o644 });
  await cluster.files.write("keep/run.sh", "new program");
  const here = make(join(folder, "keep"), { "key.pem": "old", "run.sh": "old" });
  chmodSync(join(here, "key.pem"), 0o600);
  chmodSync(join(here, "run.sh"), 0o755);
  if (isRoot) chownSync(join(here, "key.pem"), 1234, 5678);
  await downloadFolder(cluster, "keep/", here, how());
  t.same(contentsOf(here), { "key.pem": "new key", "run.sh": "new program" });
  t.same([modeOf(here, "key.pem"), modeOf(here, "run.sh")], ["600", "755"]);
  if (isRoot) t.match(statSync(join(here, "key.pem")), { uid: 1234, gid: 5678 });
  await cluster.files.write("keep/key.pem", "newer");
  await downloadFile(await cluster.files.read("keep/key.pem"), join(here, "key.pem"), new Transfer());
  t.same([readFileSync(join(here, "key.pem"), "utf8"), modeOf(here, "key.pem")], ["newer", "600"]);
  const landing = await Landing.begin(here);
  const reading = await cluster.files.read("keep/key.pem");
  await landing.receive(reading, () => undefined);
  const [waiting = ""] = readdirSync(here).filter((name) => name.startsWith(".ayes-copy-"));
  t.equal(modeOf(here, waiting), "700", "where it waits nobody else gets");
  await landing.end();
});

t.test("a name in another Unicode form is the same name", async (t) => {
  const [composed, decomposed] = ["\u00fc", "u\u0308"];
  const mac = make(join(folder, "mac"), { [`${decomposed}/${decomposed}.txt`]: "old", gone: "g" });
  await uploadFolder(cluster, mac, "mac/", how());
  t.same(await contentsIn(cluster, "mac/"), { [`${composed}/${composed}.txt`]: "old", gone: "g" });
  t.match(await downloadFolder(cluster, "mac/", mac, how({ mirror: true })), { written: 0, same: 2, deleted: 0 });
  await cluster.files.write(`mac/${composed}/${composed}.txt`, "new");
  await cluster.files.delete("mac/gone");
  t.match(await downloadFolder(cluster, "mac/", mac, how({ mirror: true })), { written: 1, deleted: 1 });
  t.same(contentsOf(mac), { [`${decomposed}/${decomposed}.txt`]: "new" }, "no second file, and its spelling stays");
  writeFileSync(join(mac, decomposed, `${composed}.txt`), "a second one");
  await t.rejects(downloadFolder(cluster, "mac/", mac, how()), {
    message: /the file names .*\\u00fc.* differ only in their Unicode normalization/,
  });
});

t.test("what belongs to an attached folder is not copied, compared or deleted", async (t) => {
  const site = make(join(folder, "www", "attached"), { page: "1" });
  await cluster.folders.attach("attached", site);
  await cluster.transaction((t) => t.folder("attached").write("page", "2"));
  await uploadFolder(cluster, join(folder, "www"), "all/", how());
  t.same(Object.keys(await contentsIn(cluster, "all/attached/")), ["page"], "nor within another folder");
  await cluster.files.write("pub/.ayes/draft", "published by mistake");
  const own = [{ path: ".ayes", why: "belongs to an attached folder" }];
  t.match(await uploadFolder(cluster, site, "pub/", how({ mirror: true })), { deleted: 0, skipped: own });
  t.match(await copyWithin(cluster, "pub/", "pub2/", true), { written: 1, skipped: own });
  t.match(await downloadFolder(cluster, "pub/", site, how({ mirror: true })), { same: 1, deleted: 0, skipped: own });
  t.match(await cluster.folders.undo("attached"), { outcome: "committed" }, "and the folder is whole");
  const refused = { message: /\.ayes" holds the internal files of an attached folder/ };
  await t.rejects(uploadFolder(cluster, join(site, ".ayes"), "x/", how()), refused);
  await t.rejects(downloadFolder(cluster, "pub/", join(site, ".ayes", "kept"), how()), refused);
  const reading = await cluster.files.read("pub/page");
  await t.rejects(downloadFile(reading, join(site, ".ayes", "folder.json"), new Transfer()), refused);
});

/** Runs the program as somebody who may not do everything. */
async function runAsOther(...words: string[]) {
  const user = isRoot ? { uid: OTHER, gid: OTHER } : {};
  const env = { PATH: process.env.PATH, HOME: folder, AYES_URL: serving.url };
  const child = spawn(process.execPath, [MAIN, ...words], { ...user, env, stdio: ["ignore", "ignore", "pipe"] });
  let said = "";
  child.stderr.on("data", (text) => {
    said += text;
  });
  const [status] = await once(child, "close");
  return { status, said };
}

t.test("a folder that cannot be written is told before anything changes", withModes, async (t) => {
  if ((await runAsOther("--version")).status !== 0)
    return t.pass("", { skip: "another user may not run this checkout" });
  const target = make(join(folder, "rights"), { "open/a": "old", "closed/b": "old", "same/c": "c" });
  for (const name of ["a", "b", "c"])
    await cluster.files.write(`rights/${{ a: "open", b: "closed", c: "same" }[name]}/${name}`, name);
  chmodSync(folder, 0o755);
  if (isRoot) for (const path of ["", "open", "open/a"]) chownSync(join(target, path), OTHER, OTHER);
  for (const path of ["closed", "same"]) chmodSync(join(target, path), 0o555);
  const ran = await runAsOther("cp", "-r", "ayes:rights/", target);
  t.match(ran, {
    status: 2,
    said: /no local file was changed, because these folders are not writable:\n {2}".*closed": no write permission\n$/,
  });
  t.same(contentsOf(target), { "open/a": "old", "closed/b": "old", "same/c": "c" });
  for (const path of ["closed", "same"]) chmodSync(join(target, path), 0o755);
});

t.test("a mirror keeps the counterpart of an unreadable path", withModes, async (t) => {
  if ((await runAsOther("--version")).status !== 0)
    return t.pass("", { skip: "another user may not run this checkout" });
  chmodSync(folder, 0o755);
  const source = make(join(folder, "unreadable"), { "folder/a": "new", file: "was a folder" });
  const old = { "folder/b": "old", "file/c": "old" };
  await uploadFolder(cluster, make(join(folder, "readable"), old), "unreadable/", how());
  const mirror = () => runAsOther("cp", "-r", "--delete", "--in-parts", source, "ayes:unreadable/");
  for (const name of ["folder", "file"]) {
    chmodSync(join(source, name), 0);
    t.match(await mirror(), { status: 2, said: new RegExp(`${name}": permission denied`) });
    t.same(await contentsIn(cluster, "unreadable/"), old);
    chmodSync(join(source, name), 0o755);
  }
  t.match(await mirror(), { status: 0 });
  t.same(await contentsIn(cluster, "unreadable/"), contentsOf(source));
});

t.test("what fails in the middle of it says how far it came", async (t) => {
  const here = make(join(folder, "middle"), {});
  const landing = await Landing.begin(here);
  const arrivals = [];
  for (const path of ["a", "b/c"]) {
    await cluster.files.write(path, path);
    arrivals.push({ waiting: await landing.receive(await cluster.files.read(path), () => undefined), path });
  }
  mkdirSync(join(here, "gone"));
  const missing = { waiting: join(here, "nothing"), path: "gone/d" };
  await t.rejects(landing.finish([...arrivals, missing]), {
    message: /d": no such file or folder\. 2 of 3 files were changed, and the/,
  });
  await landing.end();
  t.same(contentsOf(here), { a: "a", "b/c": "b/c" });
});

t.test("a folder goes in several transactions when that is asked for", async (t) => {
  const many = make(join(folder, "many"), { a: "a", b: "b", c: "c", d: "d", e: "e" });
  await cluster.files.write("many/extra", "x");
  const parts = () => how({ filesInPart: 2, mirror: true });
  const first = await uploadFolder(cluster, many, "many/", parts());
  t.match(first, { ending: { outcome: "committed" }, written: 5, same: 0, deleted: 1, bytes: 5 });
  t.equal(new Set(await versionsIn("many/")).size, 3);
  t.match(await uploadFolder(cluster, many, "many/", parts()), { written: 0, same: 5, deleted: 0 });
  make(many, { a: "new", b: "new", c: "new", d: "new", e: "new" });
  await cluster.files.delete("many/e");
  await cluster.files.write("many/e/in the way", "x");
  const failed = uploadFolder(cluster, many, "many/", how({ filesInPart: 2 }));
  await t.rejects(failed, {
    code: "path-taken",
    message: /\. 4 of 5 files were changed, and the others are unchanged/,
  });
  t.match(await contentsIn(cluster, "many/"), { a: "new", d: "new", "e/in the way": "x" });
});

async function versionsIn(prefix: string): Promise<string[]> {
  const { files } = await cluster.files.list({ prefix });
  return files.map(({ version }) => version);
}

t.test("a mirror in parts replaces files and folders with each other, while its target changes", async (t) => {
  const contents = { a: "a", "b/c": "c", d: "d" };
  for (const path of ["a/1", "a/2", "a/deep/3", "b", "extra", "vanishes"])
    await cluster.files.write(`swap/${path}`, "old");
  const transfer = new Transfer();
  let deletion: Promise<unknown> | undefined;
  // The first phase begins after the target has been listed.
  transfer.begin = () => {
    deletion ??= cluster.files.delete("swap/vanishes");
  };
  const source = make(join(folder, "swap"), contents);
  const copied = await uploadFolder(cluster, source, "swap/", { filesInPart: 2, mirror: true, transfer });
  await deletion;
  t.match(copied, { ending: { outcome: "committed" }, written: 3 });
  t.same(await contentsIn(cluster, "swap/"), contents);
});

t.test("too many files for one transaction are refused before anything is read or sent", async (t) => {
  const transfer = new Transfer();
  const outbox = new Outbox(cluster, transfer);
  const about = { place: join(folder, "nowhere"), size: 4096, mode: 0o644, modifiedAt: 0 };
  const files = Array.from({ length: 10_500 }, (_, index) => ({ path: `many/f${index}`, ...about }));
  const message =
    /^10500 files are too many for one transaction \(the limit is about 9000\)\. .*--in-parts for a local folder$/;
  await t.rejects(outbox.operations(files, new Map()), { message });
  t.equal(transfer.what, "");
  await outbox.close();
});
