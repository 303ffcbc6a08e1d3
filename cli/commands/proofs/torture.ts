/** `ayes torture`: injects faults into a cluster of its own under load, and checks whether it kept its promises. */

import { randomInt } from "node:crypto";
import { requirePosix } from "../../../runtime/validation/posix.js";
import type { Mix } from "../../prove/simulation/plan.js";
import { reportOf, reportText } from "../../prove/torture/report.js";
import { showScreen } from "../../prove/torture/screen.js";
import { jsonLine } from "../../statements/json.js";
import { shellPrinter } from "../../statements/printer.js";
import type { Command } from "../../terminal/command.js";
import { EXIT } from "../../terminal/exit.js";
import { count, minutes, type OutputFlags, output, protocolMix } from "../../terminal/options.js";
import { Stopper } from "../../terminal/signals.js";

type TortureFlags = OutputFlags & {
  minutes: number;
  seed?: number;
  replicas: number;
  coordinators: number;
  protocol: Mix;
};

const MINUTE_MS = 60_000;
const SEEDS = 1_000_000_000;

export function addTorture(program: Command): void {
  output(program.command("torture"))
    .summary("stress-test a real cluster with injected faults")
    .description(
      "Runs a temporary cluster under load while killing, pausing and restarting its processes, disrupting their " +
        "connections and filling a disk. It then checks the guarantees. Ctrl-C ends the load early and still runs " +
        "all checks.",
    )
    .option("--minutes <m>", "how long to run", minutes, 10)
    .option("--seed <n>", "random seed. The same seed gives the same faults", count)
    .choice("--hosts <kind>", "how nodes run. Only processes can be killed", ["processes"])
    .option("--replicas <n>", "number of replicas", count, 3)
    .option("--coordinators <n>", "number of coordinators", count, 1)
    .addOption(protocolMix("commit protocol. `mixed` uses both on the same keys").default("2pc"))
    .examples("ayes torture", "ayes torture --minutes 60 --coordinators 2", "ayes torture --seed 42 --json")
    .exitCodes("0 all guarantees held   1 a guarantee was violated (the history, data and logs are kept)")
    .runs(torture);
}

/** Runs until the time is over; Ctrl-C ends it early, with all checks. 1 means that a promise was broken. */
async function torture(flags: TortureFlags): Promise<number> {
  requirePosix("torture");
  const { minutes, seed = randomInt(SEEDS), replicas, coordinators, protocol } = flags;
  const protocols = protocol === "mixed" ? (["2pc", "3pc"] as const) : [protocol];
  const printer = shellPrinter(flags);
  const watched = process.stderr.isTTY && !flags.quiet;
  const [{ Board }, { torture: run }] = await Promise.all([
    import("../../prove/torture/board.js"),
    import("../../prove/torture/torture.js"),
  ]);
  const board = new Board(minutes * MINUTE_MS, (line) => watched || printer.say(line));
  const stop = new Stopper();
  stop.signal.addEventListener("abort", () => board.stop());
  if (!watched) printer.say(`seed ${seed}`);
  const hide = watched ? showScreen(board, seed, process.stderr) : () => undefined;
  const verdict = await run({ seed, replicas, coordinators, protocols, board });
  hide();
  stop.forget();
  const report = reportOf(board, { seed, protocol }, verdict);
  process.stdout.write(`${flags.json ? jsonLine(report) : reportText(printer.view, report)}\n`);
  return report.ok ? stop.code : EXIT.refused;
}
