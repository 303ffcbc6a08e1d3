/** One owner for a folder: among many that start at once, in other containers, after a hard end, and without the lock of the system. */

import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  isDoubtfulCopy,
  lockFolder,
  ownerOf,
  requireFree,
  trustCopy,
} from "../../../../runtime/cluster/data-folder/lock-file.js";
import { ownProcess } from "../../../../runtime/cluster/data-folder/lock-note.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const LOCK = new URL("../../../../runtime/cluster/data-folder/lock-file.js", import.meta.url).href;
const STORE = new URL("../../../../storage/open-lmdb.js", import.meta.url).href;
/** Takes a folder, says so or why not, and keeps it. */
const TAKER = `import { lockFolder } from ${JSON.stringify(LOCK)};
  try { lockFolder(process.argv[1]); console.log("taken"); } catch (error) { console.log(error.code); }
  setInterval(() => {}, 1000);`;
/** As 405bbbb has a folder open: with a note and no lock, and with a store. */
const EARLIER = `import { writeFileSync } from "node:fs"; import { openLmdb } from ${JSON.stringify(STORE)};
  import { ownProcess } from ${JSON.stringify(new URL("../../../../runtime/cluster/data-folder/lock-note.js", import.meta.url).href)};
  const [folder] = process.argv.slice(1); const { pid, startedAt } = ownProcess();
  writeFileSync(folder + "/lock", JSON.stringify({ pid, startedAt }));
  const store = openLmdb({ folder: folder + "/nodes/n1", identity: { cluster: "c", node: "n1" }, create: true });
  store.get("a"); console.log("taken"); setInterval(() => {}, 1000);`;

const CONTAINER = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];
const canContain = spawnSync(CONTAINER[0] ?? "", [...CONTAINER.slice(1), "true"]).status === 0;
const contained = canContain ? {} : { skip: "needs root, and unshare" };

type Program = { child: ChildProcess; said: string; kill(): Promise<void> };

/** A program that has said its first word. */
async function start(t: Test, code: string, folder: string, around: readonly string[] = []): Promise<Program> {
  const [command = "", ...words] = [...around, process.execPath, "--input-type=module", "-e", code, folder];
  const child = spawn(command, words, { env: { PATH: process.env.PATH }, stdio: ["ignore", "pipe", "inherit"] });
  const exit = once(child, "exit");
  const kill = async () => {
    child.kill("SIGKILL");
    await exit;
  };
  t.teardown(kill);
  const [said] = (await once(child.stdout as NonNullable<ChildProcess["stdout"]>, "data")) as [Buffer];
  return { child, said: said.toString().trim(), kill };
}

t.test("of many that start at once one has the folder; killed, it has let go", async (t) => {
  const folder = temporaryFolder(t);
  for (const round of [1, 2, 3]) {
    const programs = await Promise.all(Array.from({ length: 6 }, () => start(t, TAKER, folder)));
    const said = programs.map(({ said }) => said).sort();
    t.same(said, ["in-use", "in-use", "in-use", "in-use", "in-use", "taken"], `round ${round}`);
    const owner = programs.find(({ said }) => said === "taken");
    t.same(ownerOf(folder), { pid: owner?.child.pid, isHere: true });
    t.throws(() => requireFree(folder), {
      code: "in-use",
      message: /by process \d+\. .*`connect\(URL\)`.*`ayes repl URL`/,
    });
    await Promise.all(programs.map(({ kill }) => kill()));
    t.ok(existsSync(join(folder, "lock")), "its note is left");
    t.equal(ownerOf(folder), undefined);
  }
  const release = lockFolder(folder);
  t.throws(() => lockFolder(folder), { code: "in-use", message: /already open in this process\. .*globalThis/ });
  release();
  t.notOk(existsSync(join(folder, "lock")));
});

t.test("those that come and go never meet", async (t) => {
  const folder = temporaryFolder(t);
  const code = `import { lockFolder } from ${JSON.stringify(LOCK)};
    import { rmSync, writeFileSync } from "node:fs";
    const inside = process.argv[1] + "/inside";
    for (let turn = 0; turn < 20; ) {
      try {
        const release = lockFolder(process.argv[1]);
        writeFileSync(inside, "", { flag: "wx" });
        rmSync(inside);
        release();
        turn += 1;
      } catch (error) {
        if (error.code !== "in-use") { console.log(error.message); process.exit(); }
      }
    }
    console.log("done");`;
  const said = await Promise.all([1, 2, 3, 4].map(async () => (await start(t, code, folder)).said));
  t.same(said, ["done", "done", "done", "done"]);
});

t.test("an owner in another container is seen from here, and one here from there", contained, async (t) => {
  const folder = temporaryFolder(t);
  const inside = await start(t, TAKER, folder, CONTAINER);
  t.equal(inside.said, "taken");
  t.throws(() => lockFolder(folder), { code: "in-use", message: /process 1 in another container/ });
  t.equal((await start(t, TAKER, folder, CONTAINER)).said, "in-use", "with the same number, too");
  await inside.kill();
  const release = lockFolder(folder);
  t.equal((await start(t, TAKER, folder, CONTAINER)).said, "in-use");
  release();
});

t.test("an owner that has left only a note is seen, in this container and in another one", async (t) => {
  for (const around of canContain ? [[], CONTAINER] : [[]]) {
    const folder = temporaryFolder(t);
    const earlier = await start(t, EARLIER, folder, around);
    t.throws(
      () => lockFolder(folder),
      { code: "in-use", message: /process \d+/ },
      `in ${around[0] ?? "this container"}`,
    );
    await earlier.kill();
    lockFolder(folder)();
  }
});

t.test("a number that belongs to another process now has no folder", async (t) => {
  const folder = temporaryFolder(t);
  for (const startedAt of ["long ago", `${ownProcess().startedAt}0`, ""]) {
    writeFileSync(join(folder, "lock"), JSON.stringify({ pid: process.pid, startedAt }));
    t.equal(ownerOf(folder), undefined, startedAt);
    lockFolder(folder)();
  }
  for (const text of ["", "{", '{"pid":']) {
    writeFileSync(join(folder, "lock"), text);
    lockFolder(folder)();
  }
});

t.test("where the system keeps no lock, the note has to do", async (t) => {
  const [folder, tools] = [temporaryFolder(t), temporaryFolder(t)];
  writeFileSync(join(tools, "flock"), '#!/bin/sh\necho "flock: 3: No locks available" >&2; exit 1\n', { mode: 0o755 });
  const { PATH } = process.env;
  process.env.PATH = `${tools}:${PATH}`;
  t.teardown(() => {
    process.env.PATH = PATH;
  });
  const owner = await start(t, TAKER, folder);
  t.equal(owner.said, "taken");
  t.throws(() => lockFolder(folder), { code: "in-use" });
  await owner.kill();
  const release = lockFolder(folder);
  t.throws(() => lockFolder(folder), { code: "in-use" });
  release();
});

t.test("a copy of a folder that is in use is refused; one that was moved or copied at rest is not", async (t) => {
  const place = temporaryFolder(t);
  const [folder, copy, moved, late] = ["data", "copy", "moved", "late"].map((name) => join(place, name)) as [
    string,
    string,
    string,
    string,
  ];
  mkdirSync(folder);
  const owner = await start(t, TAKER, folder);
  execFileSync("cp", ["-a", folder, copy]);
  t.throws(() => lockFolder(copy), { message: /was copied while its cluster was running/, next: /`ayes backup`/ });
  await owner.kill();
  cpSync(folder, late, { recursive: true });
  renameSync(folder, moved);
  const release = lockFolder(moved);
  t.notOk(isDoubtfulCopy(moved));
  release();
  for (const other of [copy, late]) {
    for (const isTrusted of [false, true]) {
      const release = lockFolder(other);
      t.ok(isDoubtfulCopy(other), "nobody can tell any more whether it was at rest");
      if (isTrusted) trustCopy(other);
      release();
    }
    t.notOk(existsSync(join(other, "lock")));
  }
});
