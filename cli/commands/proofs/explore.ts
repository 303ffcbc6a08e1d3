/** `ayes explore`: visits every state that a small cluster, or a published specification, can reach. */

import { writeFileSync } from "node:fs";
import type { ClusterReport, ExplorationReport, Progress, SpecificationName } from "../../prove/exploration/report.js";
import { TooManyStates } from "../../prove/exploration/transition-system.js";
import { jsonLine } from "../../statements/json.js";
import { counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { count, none, output } from "../../terminal/options.js";
import { orProblem, Problem } from "../../terminal/problem.js";
import { table } from "../../terminal/table.js";
import { paint, type View, viewOf } from "../../terminal/view.js";
import { savePage } from "../saved-page.js";

type ExploreFlags = {
  participants?: number;
  processes?: number;
  crashes?: number;
  rounds?: number;
  transactions?: number;
  spec?: SpecificationName;
  protocol?: "2pc" | "3pc";
  partition?: boolean;
  register?: boolean;
  counted?: boolean;
  batch?: boolean;
  forget?: number;
  bothProtocols?: boolean;
  ownId?: boolean;
  blocking?: boolean;
  keep?: string;
  html?: string;
  json?: boolean;
  quiet?: boolean;
};

const CRASHES = 2;
const ROUNDS = 2;
const REPLICAS = 3;
const LINE_EVERY_MS = 60_000;
const MOST = { participants: 5, processes: 5, crashes: 9, rounds: 9, transactions: 3, specified: 8 };

export function addExplore(program: Command): void {
  output(program.command("explore"))
    .summary("model-check every reachable state of a small cluster")
    .description(
      "Runs the real protocol code through every ordering, loss and duplication of messages, and through every " +
        "crash and restart, shortest path first. It reports violations, and which states block and why. For " +
        "three-phase commit, it also explores the reports of a perfect failure detector. " +
        "With --counted, --forget, --both-protocols or --own-id, it explores one write whose client also repeats it and " +
        "asks for its outcome, and any vote may be a no. With --spec, it explores one of Gray and Lamport's specifications instead.",
    )
    .option("--participants <n>", "2pc: number of participants (default: 3)", count)
    .option("--processes <n>", "3pc: number of processes, including the coordinator (default: 3)", count)
    .option("--crashes <n>", "maximum total number of crashes (default: 2)", none)
    .option("--rounds <n>", "3pc: maximum number of recoveries from a total failure (default: 2)", none)
    .option("--transactions <n>", "2pc: number of transactions on the same key (default: 1)", count)
    .choice("--protocol <name>", "commit protocol (default: 2pc)", ["2pc", "3pc"])
    .choice("--spec <name>", "explore this published specification", ["tcommit", "two-phase"])
    .option("--partition", "3pc: let the failure detector be wrong, as in a network partition")
    .option("--register", "2pc: use an external decision log (register), which prevents blocking")
    .option("--counted", "2pc: explore the default commit, in which the client counts the votes")
    .option("--batch", "the same as --counted, with the write as a part of a batch")
    .option("--forget <n>", "number of nodes that may forget outcomes, as in a long outage (default: 0)", none)
    .option("--both-protocols", "also repeat the write under the other protocol")
    .option("--own-id", "give the write an id of the application, instead of a ULID")
    .option("--blocking", "show why states block, with the shortest message sequence")
    .option(
      "--keep <file>",
      "save the message sequence that leads to the violation or, without one, to a blocking state",
    )
    .option("--html <file>", "save that sequence as an HTML page that plays it")
    .examples(
      "ayes explore --counted --participants 2 --crashes 1 --forget 1",
      "ayes explore --protocol 2pc --participants 3 --crashes 2",
      "ayes explore --protocol 3pc --processes 3 --crashes 3",
      "ayes explore --participants 2 --crashes 1 --blocking --html blocked.html",
      "ayes explore --participants 2 --crashes 2 --register",
      "ayes explore --spec two-phase --participants 3 --json",
    )
    .runs(explore);
}

/** Explores, prints what was found, and returns 1 if that is a violation. */
async function explore(flags: ExploreFlags): Promise<number> {
  check(flags);
  const view = viewOf(process.stdout, flags, "ayes ");
  if (flags.spec !== undefined) return explorePublished(flags.spec, flags, view);
  if (isAboutRequests(flags)) return exploreOneWrite(flags, view);
  return flags.protocol === "3pc" ? exploreThreePhase(flags, view) : exploreCore(flags, view);
}

function isAboutRequests({ counted, batch, forget, bothProtocols, ownId }: ExploreFlags): boolean {
  return (counted ?? batch ?? forget ?? bothProtocols ?? ownId) !== undefined;
}

/** These explorations are larger, so they have two replicas and one crash by default. */
async function exploreOneWrite(flags: ExploreFlags, view: View): Promise<number> {
  const { exploreRequests } = await import("../../prove/exploration/report.js");
  const { protocol = "2pc", processes = REPLICAS, participants = processes - 1, crashes = 1, forget = 0 } = flags;
  const { bothProtocols = false, ownId = false } = flags;
  const first = flags.batch ? "batch" : flags.counted ? "counted" : protocol;
  const options = { first, participants, crashes, forget, bothProtocols, ownId } as const;
  const report = showing(flags, (progress) => exploreRequests(options, progress));
  keep(flags.keep, report.violation?.conversation ?? null);
  play(flags.html, report);
  if (view.json) return printJson({ protocol, ...options }, report);
  const bounds = [
    { counted: "the default commit", batch: "the default commit of a batch", "2pc": "2pc", "3pc": "3pc" }[first],
    counted(participants, "replica"),
    counted(crashes, "crash", "es"),
    counted(forget, "forgetful node"),
    ...(bothProtocols ? ["both protocols"] : []),
    ...(ownId ? ["an id of the application"] : []),
  ];
  return print([summary(view, bounds.join(", "), report, []), ...violationLines(view, report)], report.violation);
}

async function exploreThreePhase(flags: ExploreFlags, view: View): Promise<number> {
  const { exploreProcesses } = await import("../../prove/exploration/report.js");
  const { processes = REPLICAS, crashes = CRASHES, rounds = ROUNDS, partition = false } = flags;
  const report = showing(flags, (progress) => exploreProcesses({ processes, crashes, rounds, partition }, progress));
  keep(flags.keep, report.violation?.conversation ?? null);
  play(flags.html, report);
  if (view.json) return printJson({ protocol: "3pc", processes, crashes, rounds, partition }, report);
  const title = `3pc, ${counted(processes, "process", "es")}, ${counted(crashes, "crash", "es")}`;
  const more = report.beyond > 0 ? [[`beyond ${counted(rounds, "round")}`, String(report.beyond)]] : [];
  const lines = [summary(view, title, report, more)];
  if (!view.quiet && !report.violation) lines.push(THREE_PHASE);
  return print([...lines, ...violationLines(view, report)], report.violation);
}

const THREE_PHASE =
  "In every state, all processes that have decided agree. As long as one process has never failed, all running " +
  "processes reach a decision.";

async function exploreCore(flags: ExploreFlags, view: View): Promise<number> {
  const { exploreCluster } = await import("../../prove/exploration/report.js");
  const { participants = REPLICAS, crashes = CRASHES, transactions = 1, register } = flags;
  const options = { participants, crashes, transactions, ...(register && { register }) };
  const report = showing(flags, (progress) => exploreCluster(options, progress));
  const { violation, blocking } = report;
  keep(flags.keep, violation?.conversation ?? blocking.example);
  play(flags.html, report);
  if (view.json) return printJson({ protocol: "2pc", ...options }, report);
  const bounds = [
    counted(participants, "participant"),
    counted(crashes, "crash", "es"),
    counted(transactions, "transaction"),
    ...(register ? ["an external decision log (register)"] : []),
  ];
  const lines = [summary(view, `2pc, ${bounds.join(", ")}`, report, [["blocking states", String(blocking.states)]])];
  if (!view.quiet) lines.push(...blockingLines(view, report, flags.blocking === true));
  return print([...lines, ...violationLines(view, report)], violation);
}

async function explorePublished(spec: SpecificationName, flags: ExploreFlags, view: View): Promise<number> {
  const { exploreSpecification } = await import("../../prove/exploration/report.js");
  const { participants = REPLICAS } = flags;
  const report = showing(flags, (progress) => exploreSpecification(spec, participants, progress));
  if (view.json) return printJson({ spec, participants }, report);
  const title = `${spec}, ${counted(participants, "resource manager")}`;
  return print([summary(view, title, report, []), ...violationLines(view, report)], report.violation);
}

function check(flags: ExploreFlags): void {
  const { spec, participants = REPLICAS, crashes, transactions, protocol, processes, rounds, partition } = flags;
  if (spec !== undefined) {
    const { blocking, keep, html, register } = flags;
    const others = [crashes, transactions, protocol, processes, rounds, partition, blocking, keep, html, register];
    if (isAboutRequests(flags) || others.some((flag) => flag !== undefined)) {
      throw new Problem(
        `--spec ${spec} can be combined only with --participants, because the specification does not model crashes`,
      );
    }
    return within("--participants", participants, MOST.specified);
  }
  within("--crashes", crashes ?? 0, MOST.crashes);
  if (isAboutRequests(flags)) checkOneWrite(flags);
  if (protocol === "3pc") return checkThreePhase(flags);
  if ((processes ?? rounds ?? partition) !== undefined) {
    throw new Problem("--processes, --rounds and --partition require --protocol 3pc");
  }
  within("--participants", participants, MOST.participants);
  within("--transactions", transactions ?? 1, MOST.transactions);
}

function checkOneWrite(flags: ExploreFlags): void {
  const { protocol, processes = REPLICAS, participants = processes - 1, crashes = 1, bothProtocols, ownId } = flags;
  const other = (["transactions", "rounds", "partition", "register", "blocking"] as const).find(
    (name) => name in flags,
  );
  if (other)
    throw new Problem(`--${other} cannot be combined with --counted, --batch, --forget, --both-protocols or --own-id`);
  if ((flags.counted || flags.batch) && (protocol === "3pc" || ownId || participants < 2))
    throw new Problem(
      "a client counts the votes only in two-phase commit, under a ULID, and with at least two replicas",
    );
  if (participants < 1) throw new Problem("--processes must be at least 2, because this coordinator holds no data");
  if ((protocol === "3pc" || bothProtocols) && crashes > participants)
    throw new Problem(
      `--crashes must be at most ${participants}. Only plain --protocol 3pc explores a failure of all nodes`,
    );
}

function checkThreePhase({ participants, transactions, blocking, processes, rounds, register }: ExploreFlags): void {
  if (participants !== undefined)
    throw new Problem(
      "--participants does not apply to --protocol 3pc. Use --processes, which includes the coordinator",
    );
  if (transactions !== undefined)
    throw new Problem("--transactions requires --protocol 2pc: three-phase commit is explored with one transaction");
  if (blocking) throw new Problem("--blocking requires --protocol 2pc: three-phase commit does not block");
  if (register)
    throw new Problem("--register requires --protocol 2pc: three-phase commit does not use an external decision log");
  within("--processes", processes ?? 0, MOST.processes);
  within("--rounds", rounds ?? 0, MOST.rounds);
}

function within(name: string, value: number, most: number): void {
  if (value > most) throw new Problem(`${name} must be at most ${most}, or there would be too many states to explore`);
}

/** Shows how far it is. The search leaves no room for a timer, so this goes out at once. */
function showing<T>(flags: ExploreFlags, work: (progress: Progress) => T): T {
  const { show, end } = process.stderr.isTTY ? onTerminal() : inLines(flags);
  try {
    return work(({ distinctStates, depth }) => show(`${distinctStates} states, depth ${depth}`));
  } catch (error) {
    if (error instanceof TooManyStates) throw new Problem(error.message);
    throw error;
  } finally {
    end();
  }
}

type Screen = { show(text: string): void; end(): void };

function onTerminal(): Screen {
  const show = (text: string) => process.stderr.write(`\r${text}\x1b[K`);
  return { show, end: () => show("") };
}

/** Says nothing of a short exploration, and of a long one a line each minute. */
function inLines({ quiet = false }: ExploreFlags): Screen {
  let nextAt = performance.now() + LINE_EVERY_MS;
  const show = (text: string) => {
    if (quiet || performance.now() < nextAt) return;
    process.stderr.write(`${text}\n`);
    nextAt += LINE_EVERY_MS;
  };
  return { show, end: () => undefined };
}

function summary(view: View, title: string, report: ExplorationReport, more: string[][]): string {
  const { distinctStates, transitions, depth, seconds, violation } = report;
  const verdict = violation ? paint(view, "red", "violated") : paint(view, "green", "no violation");
  const rows = [
    ["distinct states", String(distinctStates)],
    ["transitions", String(transitions)],
    ["depth", String(depth)],
    ["seconds", seconds.toFixed(2)],
    ...more,
  ];
  return `${paint(view, "bold", title)}: ${verdict}\n${table(view, ["explored", "value"], rows)}`;
}

function blockingLines(view: View, { blocking, violation }: ClusterReport, full: boolean): string[] {
  const { states, reasons, example } = blocking;
  if (states === 0 || !example) return [];
  const says = "A state blocks when a participant stays in doubt after it has asked all nodes that are up.";
  const exactly =
    "This happens exactly when the coordinator is down and no running node knows more than its own yes vote.";
  const lines = [violation ? says : `${says}\n${exactly}`];
  if (!full) return [...lines, "Add --blocking to see why, with the shortest message sequence."];
  const rows = reasons.map((reason) => [
    reason.coordinatorLog,
    ...[reason.prepared, reason.concluded, reason.down, reason.states].map(String),
  ]);
  const header = ["coordinator was", "prepared", "concluded another attempt", "down", "states"];
  return [...lines, table(view, header, rows), "", ...example];
}

function violationLines(view: View, { violation }: ExplorationReport): string[] {
  if (!violation) return [];
  return ["", paint(view, "red", `violated: ${violation.invariant}`), ...violation.conversation];
}

function keep(file: string | undefined, conversation: readonly string[] | null): void {
  if (file === undefined || !conversation) return;
  orProblem(`cannot write ${file}`, () => writeFileSync(file, `${conversation.join("\n")}\n`));
}

function play(file: string | undefined, { violation, traces }: ExplorationReport): void {
  if (file === undefined) return;
  const found = traces?.() ?? [];
  if (found.length === 0)
    return void process.stderr.write(`no violation or blocking state was found, so ${file} was not written\n`);
  const says = violation ? `Violated: ${violation.invariant}.` : "No running node can resolve this transaction.";
  savePage(file, { title: "The shortest path to this state", says, traces: found });
}

function print(lines: readonly string[], violation: ExplorationReport["violation"]): number {
  process.stdout.write(`${lines.join("\n")}\n`);
  return violation ? 1 : 0;
}

function printJson(what: object, report: ExplorationReport): number {
  return print([jsonLine({ ...what, ...report })], report.violation);
}
