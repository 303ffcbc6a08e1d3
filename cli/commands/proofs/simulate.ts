/** `ayes simulate`: runs many seeds to find a broken promise, or one seed to show what happens in it. */

import type { Membership } from "../../../runtime/api/cluster/shape.js";
import type { Trace } from "../../../runtime/api/cluster/tracing.js";
import { compact } from "../../../runtime/support/defined-properties.js";
import type { Violation } from "../../prove/simulation/checks/judge.js";
import type { RunKind, Totals } from "../../prove/simulation/many-worker.js";
import type { Mix, Plan } from "../../prove/simulation/plan.js";
import type { Run } from "../../prove/simulation/run.js";
import type { Seen } from "../../prove/traces.js";
import { jsonLine } from "../../statements/json.js";
import { counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { count, MEMBERSHIP, type OutputFlags, output, protocolMix, seed } from "../../terminal/options.js";
import { Problem } from "../../terminal/problem.js";
import { Stopper } from "../../terminal/signals.js";
import { table } from "../../terminal/table.js";
import { paint, type View, viewOf } from "../../terminal/view.js";
import { savePage } from "../saved-page.js";

type SimulateFlags = OutputFlags & {
  seeds?: number;
  from?: number;
  seed?: number;
  trace?: boolean;
  minimize?: boolean;
  html?: string | undefined;
  protocol?: Mix;
  membership?: Membership;
  partition?: boolean;
  register?: boolean;
  restore?: boolean;
  operator?: boolean;
};

/** Runs of these kinds are made when no flag names one. */
const ALL: readonly Pick<RunKind, "protocol" | "membership">[] = [
  { protocol: "2pc", membership: "all" },
  { protocol: "3pc", membership: "all" },
  { protocol: "mixed", membership: "all" },
  { protocol: "3pc", membership: "up-set" },
];

const SEEDS = 1000;
const SHOWN_MOST = 5;
const HIGHEST_SEED = 2 ** 32 - 1;

export function addSimulate(program: Command): void {
  output(program.command("simulate"))
    .summary("check simulated clusters under random faults")
    .description(
      "Runs the real engine on simulated clocks, networks and disks. Each run injects faults that its seed " +
        "determines, then stops the faults (the healing) and checks the guarantees. " +
        "The same seed always gives the same run.",
    )
    .option("--seeds <n>", "number of runs (default: 1000)", count)
    .option("--from <seed>", "the first seed (default: 1)", seed)
    .option("--seed <seed>", "run only this seed", seed)
    .option("--trace", "with --seed: show the messages between the nodes")
    .option("--minimize", "with --seed: remove everything that is not needed to reproduce the violation")
    .option("--html <file>", "save the first failed run, or the run of --seed, as an HTML page that plays it")
    .addOption(protocolMix("commit protocol. `mixed` uses both on the same keys (default: each in turn)"))
    .choice("--membership <who>", `${MEMBERSHIP} (default: all)`, ["all", "up-set"])
    .option(
      "--partition",
      "inject only network partitions that each side mistakes for crashes, which makes three-phase commit reach " +
        "conflicting decisions",
    )
    .option("--register", "2pc: use an external decision log (register), which can also become unreachable")
    .option("--restore", "also put the disk of one node back to an earlier moment")
    .option("--operator", "also remove, add, replace and repair nodes, and fill disks")
    .examples("ayes simulate --seeds 10000", "ayes simulate --seed 42 --trace", "ayes simulate --json --from 5000")
    .runs(simulate);
}

/** Exit code 0 when every promise was kept, 1 otherwise. */
async function simulate(flags: SimulateFlags): Promise<number> {
  const { seed, partition = false, register, restore, operator } = flags;
  const variant = { partition, ...compact({ register, restore, operator }) };
  const kinds = kindsOf(flags);
  const view = viewOf(process.stdout, flags, "ayes ");
  if (seed !== undefined) {
    if ((flags.seeds ?? flags.from) !== undefined) throw new Problem("--seed cannot be used with --seeds or --from");
    const { protocol, membership } = kinds[0] ?? { protocol: "2pc", membership: "all" };
    return one(seed, { protocol, membership, ...variant }, flags, view);
  }
  if (flags.trace || flags.minimize) throw new Problem("--trace and --minimize require --seed");
  announce(flags, kinds);
  let worst = 0;
  for (const kind of kinds) {
    const code = await many(worst === 0 ? flags : { ...flags, html: undefined }, { ...kind, ...variant }, view);
    if (code > 1) return code;
    worst = Math.max(worst, code);
  }
  if (worst === 0 && flags.html !== undefined) {
    process.stderr.write(`no run failed, so ${flags.html} was not written. To save a run that passed, add --seed 1\n`);
  }
  return worst;
}

/** Says how many runs are to come. */
function announce(flags: SimulateFlags, kinds: typeof ALL): void {
  if (process.stderr.isTTY && !flags.json && !flags.quiet) {
    const names = kinds.map(({ protocol, membership }) =>
      membership === "up-set" ? `${protocol} with in-sync replicas (up-set)` : protocol,
    );
    process.stderr.write(`${counted(flags.seeds ?? SEEDS, "run")} for each of: ${names.join(", ")}\n`);
  }
}

/** The kinds of runs that the flags name, or all. */
function kindsOf({ protocol, membership, register, operator, restore, partition }: SimulateFlags): typeof ALL {
  if (operator && (restore || partition)) throw new Problem("--operator cannot be used with --restore or --partition");
  if (register && (protocol ?? "2pc") + (membership ?? "all") !== "2pcall") {
    throw new Problem(
      "--register requires --protocol 2pc and --membership all: three-phase commit does not use an external " +
        "decision log",
    );
  }
  if (register) return [{ protocol: "2pc", membership: "all" }];
  if (membership === "up-set" && (protocol ?? "3pc") !== "3pc") {
    throw new Problem("--membership up-set requires --protocol 3pc");
  }
  if (membership === "up-set") return [{ protocol: "3pc", membership }];
  return protocol ? [{ protocol, membership: "all" }] : ALL;
}

/** Loads what runs one seed: help does without it. */
async function loadSimulator() {
  const [{ planOf }, { minimize }, { simulate: run }, { tracesIn }] = await Promise.all([
    import("../../prove/simulation/plan.js"),
    import("../../prove/simulation/minimize.js"),
    import("../../prove/simulation/run.js"),
    import("../../prove/traces.js"),
  ]);
  /** Runs a plan, and saves its transactions if a file is named, first those that the violation names. */
  const play = (plan: Plan, html: string | undefined, trace: ((line: string) => void) | undefined): Run => {
    const seen: Seen = { lines: [], lives: [] };
    const result = run(plan, trace, html === undefined ? undefined : seen);
    if (html === undefined) return result;
    const [violation] = result.violations;
    const says = violation ? `Violated: ${violation.promise}: ${violation.says}` : "All guarantees held.";
    const traces = tracesIn(seen, [...new Set([...plan.coordinators, ...plan.replicas])]);
    const isNamed = ({ txn }: Trace) => says.includes(txn);
    const sorted = [...traces.filter(isNamed), ...traces.filter((one) => !isNamed(one))];
    savePage(html, { title: `Seed ${plan.seed}`, says, traces: sorted.slice(0, PLAYED_MOST) });
    return result;
  };
  return { planOf, minimize, play };
}

/** Transactions in one page. */
const PLAYED_MOST = 12;

async function one(seed: number, { protocol, ...variant }: RunKind, flags: SimulateFlags, view: View): Promise<number> {
  const { planOf, minimize, play } = await loadSimulator();
  const drawn = planOf(seed, protocol, variant);
  const plan = flags.minimize ? minimize(drawn) : drawn;
  const trace = flags.trace && !flags.json ? (line: string) => process.stdout.write(`${line}\n`) : undefined;
  const result = play(plan, flags.html, trace);
  if (flags.json) process.stdout.write(`${jsonLine({ seed: plan.seed, ...result, plan })}\n`);
  else process.stdout.write(`${verdict(plan, result, view)}\n`);
  return result.violations.length > 0 ? 1 : 0;
}

function verdict({ seed, coordinators, replicas, faults }: Plan, result: Run, view: View): string {
  const { violations, turns, transactions, committed, settledMs } = result;
  const about =
    `seed ${seed}: ${[...coordinators, ...replicas].join(" ")}, ${faults.length} faults, ${transactions} ` +
    `transactions, ${committed} committed, ${turns} turns`;
  if (result.restore === "beyond a limit") return `${about}; no reachable node knew what the restored disk had lost`;
  if (violations.length > 0) return [about, ...violations.map((violation) => broken(violation, view))].join("\n");
  return (
    `${about}; settled ${Math.round(settledMs)} ms after the faults stopped; ` +
    `${paint(view, "green", "all guarantees held")}`
  );
}

function broken({ promise, says }: Violation, view: View): string {
  return `${paint(view, "red", `violated: ${promise}`)}: ${says}`;
}

async function many(flags: SimulateFlags, kind: RunKind, view: View): Promise<number> {
  const { seeds = SEEDS, from = 1 } = flags;
  if (from + seeds > HIGHEST_SEED) throw new Problem(`--from plus --seeds must be at most ${HIGHEST_SEED}`);
  const stop = new Stopper();
  const { runSwarm } = await import("../../prove/simulation/many-fleet.js");
  const start = performance.now();
  const totals = await runSwarm({ first: from, count: seeds, ...kind }, () => stop.asked);
  stop.forget();
  const seconds = Math.round(performance.now() - start) / 1000;
  const kept = totals.violations.length === 0;
  if (flags.json) process.stdout.write(`${jsonLine({ ...kind, from, seconds, ...totals })}\n`);
  else {
    if (!flags.quiet) process.stdout.write(`${summary(totals, seconds, kind, view)}\n`);
    await explain(totals, kind, view, flags.html);
  }
  return kept ? stop.code : 1;
}

function summary(
  { runs, turns, transactions, committed, settledMsMost, restores = {}, violations }: Totals,
  seconds: number,
  { protocol, membership, register }: RunKind,
  view: View,
): string {
  const more = membership === "up-set" ? ", up-set" : register ? ", with a register" : "";
  const rows = [
    ["protocol", `${protocol}${more}`],
    ["runs", runs],
    ["turns", turns],
    ["transactions", transactions],
    ["committed", committed],
    ["settled after the healing, at most (simulated ms)", Math.round(settledMsMost)],
    ...Object.entries(restores).map(([fate, count]) => [`restored disks: ${fate}`, count]),
    ["seconds", seconds.toFixed(1)],
    ["violations", violations.length],
  ];
  return table(
    view,
    ["simulated", ""],
    rows.map((cells) => cells.map(String)),
  );
}

/** Shows the first violations, and saves the first one with only the faults that it needs. */
async function explain(
  { violations }: Totals,
  { protocol, ...variant }: RunKind,
  view: View,
  html: string | undefined,
): Promise<void> {
  const [first] = violations;
  if (!first) return;
  const replay = `ayes simulate --protocol ${protocol}${flagsOf(variant)} --seed`;
  for (const violation of violations.slice(0, SHOWN_MOST)) {
    const { seed } = violation;
    process.stdout.write(`\nseed ${seed}: ${broken(violation, view)}\n  replay it: ${replay} ${seed} --trace\n`);
  }
  if (violations.length > SHOWN_MOST) process.stdout.write(`and ${violations.length - SHOWN_MOST} more seeds\n`);
  process.stdout.write(`\nto see the messages of a minimized run: ${replay} ${first.seed} --minimize --trace\n`);
  if (html === undefined) return;
  const { planOf, minimize, play } = await loadSimulator();
  play(minimize(planOf(first.seed, protocol, variant)), html, undefined);
}

function flagsOf({ membership, partition, register, restore, operator }: Omit<RunKind, "protocol">): string {
  const flags = [
    membership === "up-set" && "--membership up-set",
    partition && "--partition",
    register && "--register",
    restore && "--restore",
    operator && "--operator",
  ];
  return flags.flatMap((flag) => (flag ? [` ${flag}`] : [])).join("");
}
