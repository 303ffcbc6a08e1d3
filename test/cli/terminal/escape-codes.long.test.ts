/** Every command runs on a real terminal with colours, and none of them shows an escape code as text. */

import { execFile, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify, stripVTControlCharacters } from "node:util";
import { serve } from "../../../cli/commands/serving.js";
import { createProgram } from "../../../cli/program.js";
import { COMMAND_NAMES } from "../../../cli/statements/parsing/grammar.js";
import { open } from "../../../cli/terminal/engine.js";
import { onTerminal, userIn } from "../../documents/console.js";
import { GENEROUS } from "../../fixture.js";
import { skipWithout } from "../../requirements.js";
import { gateSample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const skip = skipWithout("script", spawnSync("script", ["--version"]).status === 0);
const split = (lines: string[]) => lines.flatMap((line) => line.split(" | "));

/** A shell command and the prompt print a statement with the same code, so one process runs them all. */
const STATEMENTS = split([
  "timing on | put a 1 | add a 1 | get a | get a none | get none | scan | keys | del b | check a absent | ptu a",
  "tx --id one put b 2 | start two 2pc put c 3 | outcome one | race put d 1, put d 2 | begin | put e 1 | get e | commit",
  'begin | rollback | write f.txt "text" | read f.txt | ls | stat f.txt | cp f.txt g.txt | mv g.txt h.txt | rm h.txt',
  "constraint add n/ min 0 | constraint list | validator n1 | ballots | vote n1 none commit | doubt | locks | status",
  "trace | trace one | log c1 | log n1 | cut c1 n1 | delay c1 n1 1 | mend c1 n1 | step list | pause n1 | resume n1",
  "crash n1 stay | status | restart n1 | repair n1 | node remove n9 | help | help put | quit",
]);

const FIRST_COMMANDS = split([
  "run --continue statements | run --clients 2 client client | exec 'get a' | repl < client | status | trace one",
  "config | jobs | folder list | top --count 1 | record run.ayes --seconds 0.1 | replay run.ayes | debug run.ayes",
  "backup copy.ayes | restore copy.ayes copy | verify copy | compact copy | doctor copy --port 0 | export > rows",
  "import rows | token add ann --role admin --data copy | cert --out certs A=127.0.0.1 | migrate --print",
]);
/** No other command needs what these leave behind. */
const LAST_COMMANDS = split([
  "tour partition < /dev/null | simulate --seeds 1 | explore --participants 1 --crashes 0 | completion bash | help",
  "compare-protocols --replicas 1 --transactions 1 --hosts threads | bench --seconds 0.1 --replicas 1 --clients 1",
  // These commands run until they are stopped, or for minutes. Only their errors are seen here.
  "up --data rows --port 0 | coordinator | participant | dashboard | room --none | watch --since x | demo none",
  "grade none | compat none | torture --minutes 0",
]);

t.test("no command is left out", async (t) => {
  const used = new Set([...STATEMENTS, ...FIRST_COMMANDS, ...LAST_COMMANDS].map((line) => line.split(" ")[0]));
  const names = [...createProgram(() => undefined).commands.map((command) => command.name()), ...COMMAND_NAMES];
  t.same(
    names.filter((name) => !used.has(name)),
    [],
  );
});

t.test("stored text cannot control a terminal, and reaches a pipe unchanged", { skip }, async (t) => {
  const cwd = temporaryFolder(t);
  const codes = ["\u001b]0;title\u0007", "\u009b2J", "\u202e"];
  const text = `Ann${codes.join("")}`;
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster, { port: 0, chaos: false });
  t.teardown(() => serving.close().then(() => cluster.close()));
  await cluster.put(`people/${text}`, { name: text, [text]: "007" }, GENEROUS);
  await cluster.files.write("note.txt", text, GENEROUS);
  const lines = ["export", "export --csv people/", "scan", "keys", "read note.txt", "backup -"];
  const typed = lines.map((line) => `echo "@@ ${line}"; ayes ${line}`);
  writeFileSync(join(cwd, "typed"), ["ayes export --csv people/ > table", ...typed, "true"].join("\n"));
  const [program = "", ...words] = onTerminal("typed");
  const { stdout } = await promisify(execFile)(program, words, { cwd, env: { ...userIn(cwd), AYES_URL: serving.url } });
  t.match(stdout.split("@@ ").slice(1), [
    /Ann/,
    /Ann/,
    /Ann/,
    /Ann/,
    /Ann|note\.txt.*note\.txt/s,
    /a backup is binary/,
  ]);
  t.same(
    codes.filter((code) => stdout.includes(code)),
    [],
  );
  t.ok(readFileSync(join(cwd, "table"), "utf8").includes(text));
});

t.test("on a terminal with colours", { skip }, async (t) => {
  const cwd = temporaryFolder(t);
  const cluster = await open({ temporary: true, replicas: 2, chaos: true, trace: true });
  const serving = await serve(cluster, { port: 0, chaos: true });
  t.teardown(() => serving.close().then(() => cluster.close()));
  await cluster.send("mails", 1);
  writeFileSync(join(cwd, "statements"), STATEMENTS.join("\n"));
  writeFileSync(join(cwd, "client"), "put z 1\nget none\n");
  const commands = [...FIRST_COMMANDS, ...gateSample(LAST_COMMANDS, { stride: 3 })];
  const typed = commands.map((line) => `echo "@@ ${line}"; ayes ${line}`);
  writeFileSync(join(cwd, "typed"), ["stty cols 200", ...typed, "true"].join("\n"));
  const [program = "", ...words] = onTerminal("typed");
  const env = { ...userIn(cwd), NO_COLOR: "", TERM: "xterm-256color", AYES_URL: serving.url };
  const { stdout } = await promisify(execFile)(program, words, { cwd, env, maxBuffer: 1e8, timeout: 600_000 });
  const screens = stdout.split("@@ ").slice(1);
  t.equal(screens.length, commands.length);
  for (const screen of screens.slice(0, 2)) t.ok(screen.includes("\u001b[32mcommitted"), "the terminal has colours");
  t.match(screens[0], /leave the prompt|Separate statements with/, "the script has reached its end");
  const shown = stripVTControlCharacters(stdout).split("\n");
  t.same(
    shown.filter((line) => /\\(u001b|x1b|033)|\^\[|\[\d{1,2}m/i.test(line)),
    [],
  );
});
