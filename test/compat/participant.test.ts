/** `ayes grade` with participants over HTTP: a wrong program is caught at the line that is wrong. */

import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseScript } from "../../cli/commands/grade/participant/script.js";
import { runAyes } from "../cli/ayes.js";
import { skipWithout } from "../requirements.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

const FOLDER = fileURLToPath(new URL("../../../cli/commands/grade/participant/", import.meta.url));
const EXAMPLE = `${FOLDER}example/participant`;
const SCRIPTS = `${FOLDER}scripts`;
const skip = skipWithout("python3", spawnSync("python3", ["--version"]).status === 0);

/** Programs like the example, in which a text stands for another one. */
function classIn(t: Test, mistakes: Readonly<Record<string, readonly [string, string]>>): string {
  const folder = temporaryFolder(t);
  const text = readFileSync(EXAMPLE, "utf8");
  for (const [name, [right, wrong]] of Object.entries(mistakes)) {
    t.ok(text.includes(right), `${name}: ${right}`);
    mkdirSync(`${folder}/${name}`);
    writeFileSync(`${folder}/${name}/participant`, text.replace(right, wrong), { mode: 0o755 });
  }
  return folder;
}

t.test("a whole class", { skip }, async (t) => {
  const folder = classIn(t, {
    ann: ["", ""],
    bob: ["    save()  # a yes vote must survive a crash\n", ""],
    cy: ['if outcome != "undecided":', "if True:"],
    dan: ["#!/usr/bin/env python3", "#!/usr/bin/env python3\nimport nothing"],
  });
  const script = "nobody-decides-for-the-coordinator";
  const words = ["--patience", "3000", "--start", "20000", "--at-once", "4", "--json", "--only", script];
  const { code, out, err } = await runAyes(folder, ["grade", "ann", "bob", "cy", "dan", "nobody", ...words]);
  t.equal(code, 1, err);
  const results = out.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line)]));
  t.match(results, [
    { program: "ann", passed: 1, of: 1, failed: [] },
    { program: "bob", passed: 0, failed: [{ script, why: /^line 6, asked t1: the participant did not ask/ }] },
    { program: "cy", passed: 0, failed: [{ script, why: "line 9, get a -> 1: the participant returned no value" }] },
    {
      program: "dan",
      passed: 0,
      failed: [{ why: /^line 2, start: the participant exited with code 1\. Its last output was: .*No module/s }],
    },
    { program: "nobody", passed: 0, failed: [{ why: /nobody is not a folder/ }] },
  ]);
});

t.test("the most basic mistake is named first, and a missing fsync is not detected", { skip }, async (t) => {
  const folder = classIn(t, {
    bob: ["    save()  # a yes vote must survive a crash\n", ""],
    eve: ["PORT, COORDINATOR =", "os.fsync = lambda _: None\nPORT, COORDINATOR ="],
  });
  // The first script comes first in the alphabet, and the second one is more basic.
  const only = ["--only", "a-promise-keeps-its-keys-after-a-crash", "--only", "a-promise-survives-a-crash"];
  const words = ["--patience", "3000", "--start", "20000", "--at-once", "4", ...only];
  const { out } = await runAyes(folder, ["grade", "bob", "eve", ...words]);
  t.match(
    out,
    /^ +voted yes on t1, was killed, and forgot t1\n +line 6, get a -> 1: the participant returned no value$/m,
  );
  t.match(out, /\nbob\t0\t2\tvoted yes on t1, was killed, and forgot t1\neve\t2\t2\t-\n$/);
});

t.test("each participant gets a port that the system gives to no other program", { skip }, async (t) => {
  const tellsPort = ["turn = threading.Lock()", "sys.exit(f'port {PORT}')"] as const;
  const folder = classIn(t, { ann: tellsPort });
  const { out } = await runAyes(folder, ["grade", "ann", "--start", "20000", "--at-once", "4", "--json"]);
  const ports = new Set([...out.matchAll(/output was: port (\d+)/g)].map(([, port]) => Number(port)));
  t.equal(ports.size, 10, "each script has its own port");
  // Linux assigns ports from 32768 on, and macOS and Windows from 49152 on.
  t.ok(Math.max(...ports) < 32_768, [...ports].join());
});

t.test("the order of the built-in scripts lists each script once", async (t) => {
  for (const folder of [SCRIPTS, `${FOLDER}../playlist/scripts`]) {
    const names = readdirSync(folder).flatMap((file) => /^(.*)\.(?:txt|input)$/.exec(file)?.[1] ?? []);
    t.same(readFileSync(`${folder}/order`, "utf8").trim().split("\n").sort(), names.sort());
  }
});

t.test("folders of the same name are told apart, and each has one line in the table", async (t) => {
  const folder = temporaryFolder(t);
  for (const name of ["ann", "bob"]) {
    mkdirSync(`${folder}/${name}/hw3`, { recursive: true });
    writeFileSync(`${folder}/${name}/hw3/participant`, `#!/bin/sh\necho one >&2; echo ${name} >&2; exit 1`, {
      mode: 0o755,
    });
  }
  const words = ["--quiet", "--only", "an-abort-leaves-nothing", "--start", "20000"];
  const { out } = await runAyes(folder, ["grade", "ann/hw3", "bob/hw3", "./bob/hw3", ...words]);
  const [, ...rows] = out.trim().split("\n");
  t.match(rows, { length: 2, 0: /^ann\/hw3\t0\t1\t.*one … ann$/, 1: /^bob\/hw3\t0\t1\t.*one … bob$/ });
});

t.test("a folder without a program is refused", async (t) => {
  const folder = temporaryFolder(t);
  mkdirSync(`${folder}/empty`);
  t.match(await runAyes(folder, ["grade", "empty"]), { code: 2, err: /no program named `participant` or `process`/ });
});

t.test("a program that starts slowly is told about --start", { skip }, async (t) => {
  const folder = classIn(t, { ann: ["", ""] });
  writeFileSync(`${folder}/ann/participant`, "#!/bin/sh\nexec sleep 600");
  const { out } = await runAyes(folder, ["grade", "ann", "--only", "an-abort-leaves-nothing", "--start", "1"]);
  t.match(out, /raise --start/);
});

t.test("a line that is no step is refused with its number", async (t) => {
  for (const line of ["prepare t1 a=1", "prepare t1 -> yes", "get a", "commit", "decide t1", "stop", "get a -> 1 2"]) {
    t.throws(() => parseScript(`start\n\n${line}\n`, "file"), { message: /^file:3: / }, line);
  }
  t.match(parseScript("# none\nprepare  t1 a=1 b=x=y -> no  # took a lock", "file"), [
    { number: 2, mistake: "took a lock", does: "prepare", puts: { a: "1", b: "x=y" }, expected: "no" },
  ]);
});
