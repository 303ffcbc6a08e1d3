/** The pages about several machines, typed line by line into a shell on each: they print what the pages say. */

import { spawnSync } from "node:child_process";
import { realpathSync } from "node:fs";
import { commandsIn, isAsSaid, type Typed } from "../documents/console.js";
import { textOf } from "../documents/pages.js";
import { ROWS } from "../scenarios/rows.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { Laboratory, NO_MACHINES } from "./laboratory.js";
import { Shell } from "./shell.js";

const hasTerminal = spawnSync("sh", ["-c", "command -v script"]).status === 0;
const skip = NO_MACHINES || (hasTerminal ? "" : "needs script");

const NAMES = ["A", "B", "C"];

function typed(on: string, command: string, ...printed: string[]): Typed {
  return { on, command, printed };
}

async function follow(t: Test, commands: readonly Typed[], isOneComputer = false): Promise<void> {
  const folder = realpathSync(temporaryFolder(t));
  const laboratory = new Laboratory(t, NAMES);
  const shells = new Map(
    NAMES.map((name) => [name, new Shell(folder, { ...laboratory.machine(isOneComputer ? "A" : name), name })]),
  );
  for (const line of commands) {
    const printed = (await shells.get(line.on)?.type(line)) ?? [];
    if (isAsSaid(line.printed, printed)) t.pass(`${line.on}$ ${line.command}`);
    else return void t.same(printed, line.printed, `${line.on}$ ${line.command}`);
  }
}

const [, setUp = "", scenarios = "", localSetUp = ""] = textOf("docs/start/scenarios.md")
  .replaceAll("--tell-delay-ms 3000", "--tell-delay-ms 8000")
  .split(/^(?:## A laboratory|### 1\.|### On one computer)/m);

t.test("a cluster on several machines", { skip }, async (t) => {
  const last = typed("A", "ayes start LAST 2PC SET balance 900", "committed  LAST");
  const page = setUp.replace(" --tell-delay-ms 8000", "") + textOf("docs/operations/machines.md");
  const [before = "", after = ""] = page.split("## Ports");
  t.not(after, "", "the crash comes before the page changes an address");
  const start = commandsIn(setUp).filter(({ on, command }) => on === "C" && command.endsWith("&"));
  const crash = [
    typed("C", "kill -9 %1; wait", "..."),
    typed("A", "ayes start TX2 2PC SET balance 900", "aborted  TX2  unavailable", "..."),
    ...start,
    typed("A", "ayes get balance --replica C", "1000"),
  ];
  await follow(t, [...commandsIn(before), ...crash, ...commandsIn(after), last]);
});

const separate = ROWS.find(({ words }) => words.includes("on separate machines"));

t.test(`requirement: ${separate?.words}`, { skip }, async (t) => {
  await follow(t, [
    ...commandsIn(setUp + scenarios),
    ...NAMES.map((name) => typed(name, `kill $(jobs -p); wait; rm -r ${name.toLowerCase()}.wal`)),
    ...commandsIn(setUp).filter(({ command }) => command.endsWith("&")),
    typed("A", "ayes get balance", "(not found)"),
    typed("A", "ayes start TX1 2PC SET balance 1", "committed  TX1"),
  ]);
});

t.test("the laboratory on one computer, where a participant logs its steps", { skip }, async (t) => {
  const page = localSetUp.replace("2> b.log", "--log-level debug 2> b.log") + scenarios.replace(" --cert certs/A", "");
  const steps = typed("B", `grep -o 'B: TX1 [^"]*' b.log`, "B: TX1 voted YES", "B: TX1 committed");
  await follow(t, [...commandsIn(page), steps], true);
});
