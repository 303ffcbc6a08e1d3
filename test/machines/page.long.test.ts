/** The page about several machines, typed line by line into a shell on each: they print what it says. */

import { spawnSync } from "node:child_process";
import { realpathSync } from "node:fs";
import t from "tap";
import { commandsIn, isAsSaid, type Typed } from "../documents/console.js";
import { textOf } from "../documents/pages.js";
import { temporaryFolder } from "../storage/folder.js";
import { Laboratory, NO_MACHINES } from "./laboratory.js";
import { Shell } from "./shell.js";

const hasTerminal = spawnSync("sh", ["-c", "command -v script"]).status === 0;
const skip = NO_MACHINES || (hasTerminal ? "" : "needs script");
/** Time to pull a plug on a slow machine. */
const DELAY = "--delay-ms 15000";

function typed(on: string, command: string, ...printed: string[]): Typed {
  return { on, command, printed };
}

t.test("all scenarios of a laboratory", { skip }, async (t) => {
  const folder = realpathSync(temporaryFolder(t));
  const { machines } = new Laboratory(t, ["A", "B", "C"]);
  const shells = new Map(machines.map((machine) => [machine.name, new Shell(folder, machine)]));
  const page = textOf("docs/operations/machines.md").replaceAll("--delay-ms 5000", DELAY);
  const commands = commandsIn(page);
  const start = commands.filter(({ command }) => /^ayes (participant|coordinator) .* 2> /.test(command));
  const anew = [
    ...machines.map(({ name }) => typed(name, `kill $(jobs -p); wait; rm -r ${name.toLowerCase()}`)),
    ...start,
    typed("A", "ayes get balance", "(not found)"),
    typed("A", "ayes start TX1 2PC SET balance 1", "committed  TX1"),
  ];
  for (const line of [...commands, ...anew]) {
    const printed = (await shells.get(line.on)?.type(line)) ?? [];
    if (isAsSaid(line.printed, printed)) t.pass(`${line.on}$ ${line.command}`);
    else return t.same(printed, line.printed, `${line.on}$ ${line.command}`);
  }
});
