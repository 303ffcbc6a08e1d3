/** A service puts links in place of the files in its data folder. Root's work there changes nothing outside of it. */

import fs from "node:fs";
import { join } from "node:path";
import { changeTokens } from "../../../../runtime/cluster/data-folder/token-file.js";
import { open } from "../../../fixture.js";
import { gateSample, sample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { snapshot } from "../../../storage/snapshot.js";
import { type Test, t } from "../../../tap.js";

const SERVICE = 4711;
const asRoot = { skip: process.getuid?.() !== 0 && "needs root" };
const QUIET = { replicas: 1, log: () => undefined };

const whole = temporaryFolder(t);
await (await open({ ...QUIET, data: whole })).close();
const found = fs.readdirSync(whole, { recursive: true, encoding: "utf8" }).filter((name) => !name.includes("c1"));
/** Files that exist only for a while. */
const PASSING = ["tokens.lock", "tokens.json", "tokens.json.draft", "failures.draft", "nodes/n1/journal-2"];
const drafts = found.filter((name) => !name.includes("/") && name !== "nodes").map((name) => `${name}.draft`);

function copyWithLink(t: Test, name: string, target: string): string {
  const data = join(temporaryFolder(t), "data");
  fs.cpSync(whole, data, { recursive: true });
  if (fs.existsSync(join(data, name)) && !fs.existsSync(target)) fs.renameSync(join(data, name), target);
  fs.rmSync(join(data, name), { recursive: true, force: true });
  fs.symlinkSync(target, join(data, name));
  fs.lchownSync(join(data, name), SERVICE, SERVICE);
  return data;
}

async function work(data: string): Promise<unknown> {
  await changeTokens(data, () => [], "allowed");
  await using app = await open({ ...QUIET, data });
  await app.put("stock", 5, { deadlineMs: 5000 });
  await app.compact();
  return [(await app.verify()).whole, (await app.get("stock")).value];
}

const ALWAYS = ["lock", "nodes/n1/lmdb/lock.mdb", "nodes/n1/staged", "nodes/n1/journal-2"];
const others = [...found, ...PASSING, ...drafts].filter((name) => !["nodes", "nodes/n1", ...ALWAYS].includes(name));
for (const name of [...ALWAYS, ...sample(others)]) {
  t.test(`a link to root's file at ${name}`, asRoot, async (t) => {
    const outside = temporaryFolder(t);
    fs.writeFileSync(join(outside, "settings"), "root's own text\n", { mode: 0o600 });
    const isFolder = fs.statSync(join(whole, name), { throwIfNoEntry: false })?.isDirectory();
    const data = copyWithLink(t, name, isFolder ? outside : join(outside, "settings"));
    const before = [snapshot(outside), fs.readdirSync(outside)];
    await work(data).catch((error) => t.notMatch(error.message, /root's own text/));
    t.same([snapshot(outside), fs.readdirSync(outside)], before);
  });
}

t.test("a refusal names the link, and removing the link ends it", asRoot, async (t) => {
  const [name, target] = ["nodes/n1/lmdb/lock.mdb", join(temporaryFolder(t), "settings")];
  const data = copyWithLink(t, name, target);
  await t.rejects(work(data), { code: "not-writable", message: /lock\.mdb is a symbolic link of user 4711/ });
  fs.rmSync(join(data, name));
  t.same(await work(data), [true, 5]);
});

for (const name of gateSample(["lock", "nodes/n1", "nodes/n1/lmdb", "nodes/n1/lmdb/data.mdb", "nodes/n1/mark"])) {
  t.test(`the service has moved ${name} to a place of its own`, asRoot, async (t) => {
    const target = join(temporaryFolder(t), "moved");
    const data = copyWithLink(t, name, target);
    fs.chownSync(target, SERVICE, SERVICE);
    t.same(await work(data), [true, 5]);
  });
}
