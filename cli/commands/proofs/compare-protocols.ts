/** `ayes compare-protocols`: measures what each protocol costs, and what it does when its coordinator dies. */

import { isDeepStrictEqual } from "node:util";
import {
  type Costs,
  type Latency,
  measureCosts,
  measureLatency,
  type Protocol,
  theoryOf,
} from "../../prove/comparison/costs.js";
import { coordinatorDies, type Death } from "../../prove/comparison/death.js";
import { jsonLine } from "../../statements/json.js";
import type { Command } from "../../terminal/command.js";
import { open } from "../../terminal/engine.js";
import { count, output } from "../../terminal/options.js";
import { PATIENCE_MS } from "../../terminal/polling.js";
import { showTask } from "../../terminal/progress.js";
import { table } from "../../terminal/table.js";
import { paint, type View, viewOf } from "../../terminal/view.js";

type CompareFlags = {
  replicas: number;
  transactions: number;
  hosts: "threads" | "processes";
  json?: boolean;
  quiet?: boolean;
};

type Comparison = Costs & Latency & { protocol: Protocol; replicas: number; death: Death; theory: Costs };

const PROTOCOLS: readonly Protocol[] = ["2pc", "3pc"];

export function addCompareProtocols(program: Command): void {
  output(program.command("compare-protocols"))
    .summary("compare the cost and crash behaviour of 2PC and 3PC")
    .description(
      "Runs on temporary clusters. For each protocol, it counts the messages, forced writes (log writes flushed " +
        "to disk) and rounds of one commit, compares them with the theory, and measures commit latency. " +
        "It then kills the coordinator after all participants have voted and before any of them learns the decision.",
    )
    .option("--replicas <n>", "number of participants", count, 3)
    .option("--transactions <n>", "number of transactions to time, one at a time", count, 200)
    .choice("--hosts <kind>", "run each node in a thread or in its own process", ["threads", "processes"], "processes")
    .examples("ayes compare-protocols", "ayes compare-protocols --replicas 5 --hosts threads --json")
    .exitCodes("0 the counts match the theory   1 the counts differ from the theory   2 invalid usage")
    .runs(compareProtocols);
}

/** Exit code 0 when what was counted is what the theory says, 1 otherwise. */
export async function compareProtocols(flags: CompareFlags): Promise<number> {
  const view = viewOf(process.stdout, flags, "ayes ");
  const task = { what: "comparing", done: 0, of: PROTOCOLS.length * flags.transactions };
  const hide = showTask(async () => task, "transactions");
  const found: Comparison[] = [];
  try {
    for (const protocol of PROTOCOLS) found.push(await measure(protocol, flags, task));
  } finally {
    hide();
  }
  if (flags.json) for (const one of found) process.stdout.write(`${jsonLine(one)}\n`);
  else process.stdout.write(`${text(found, flags, view)}\n`);
  return found.every(isTheory) ? 0 : 1;
}

/** Counts costs on a cluster that is traced, and takes times on one that is not: tracing costs time. */
async function measure(protocol: Protocol, flags: CompareFlags, task: { done: number }): Promise<Comparison> {
  const { replicas, transactions, hosts } = flags;
  const options = { temporary: true, replicas, protocol } as const;
  // On a busy machine, repeated decisions and inquiries would add to the count.
  const settings = { resendAfterMs: PATIENCE_MS, inquireAfterMs: PATIENCE_MS };
  const counted = await open({ ...options, trace: true, settings });
  const costs = await measureCosts(counted, protocol).finally(() => counted.close());
  const timed = await open({ ...options, hosts, chaos: true });
  try {
    const latency = await measureLatency(timed, protocol, transactions, task);
    const { says: _, ...theory } = theoryOf(protocol, replicas);
    return { protocol, replicas, ...costs, ...latency, death: await coordinatorDies(timed, protocol), theory };
  } finally {
    await timed.close();
  }
}

function isTheory({ messages, forcedWrites, rounds, theory }: Comparison): boolean {
  return isDeepStrictEqual({ messages, forcedWrites, rounds }, theory);
}

function text(found: readonly Comparison[], { replicas, transactions, hosts }: CompareFlags, view: View): string {
  const title = `${replicas} participants, a coordinator without data, ${transactions} transactions in ${hosts}`;
  const rows = ROWS.map(([what, show]) => [what, ...found.map(show)]);
  return `${paint(view, "bold", title)}\n${table(view, ["", ...PROTOCOLS], rows)}`;
}

const ROWS: readonly [string, (one: Comparison) => string][] = [
  ["messages", (one) => beside(one.messages, formula(one, "messages"))],
  ["forced writes", (one) => beside(one.forcedWrites, formula(one, "forcedWrites"))],
  ["rounds to the answer", (one) => beside(one.rounds.toAnswer, one.theory.rounds.toAnswer)],
  ["rounds in all", (one) => beside(one.rounds.inAll, one.theory.rounds.inAll)],
  ["p50", ({ p50Ms }) => `${p50Ms} ms`],
  ["p99", ({ p99Ms }) => `${p99Ms} ms`],
  ["all have voted, and the coordinator dies", ({ death }) => fate(death)],
  ["the answer to its client", ({ death }) => death.told],
  ["another transaction on the key, meanwhile", ({ death }) => death.meanwhile],
  ["in the end, with the coordinator back", ({ death }) => death.outcome],
];

function formula({ protocol, replicas }: Comparison, of: "messages" | "forcedWrites"): string {
  const theory = theoryOf(protocol, replicas);
  return `${theory.says[of]} = ${theory[of]}`;
}

function beside(measured: number, theory: number | string): string {
  return `${measured} (theory: ${theory})`;
}

function fate({ blocked, waitingFor, decidedAfterMs }: Death): string {
  if (decidedAfterMs !== undefined) return `the participants decide within ${decidedAfterMs} ms`;
  return `${blocked.join(", ")} are blocked, waiting for ${waitingFor.join(", ")}`;
}
