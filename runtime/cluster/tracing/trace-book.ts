/** Keeps the steps of the latest transactions, and shows each of them as a trace. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Message } from "../../../actors/message.js";
import type { Append, LogRecord } from "../../../actors/record.js";
import type { Millis, NodeId, TxnId } from "../../../actors/transaction.js";
import type { JournalLine } from "../../api/cluster/journal.js";
import type { Life, Step, Trace, TraceQuery, TraceSummary } from "../../api/cluster/tracing.js";
import { AyesError } from "../../api/errors.js";
import { transactionOf } from "../../encoding/batch-ids.js";
import { cutLine, splitByTransaction } from "../../nodes/instrumentation/trace-filter.js";
import { Bounded } from "../../support/bounded-map.js";
import { heapBytesOf } from "../../support/heap-size.js";
import { MIB, shareOfMemory } from "../../support/machine-memory.js";
import { checkId } from "../../validation/transactions.js";
import { textOf } from "./recording-format.js";
import { livesIn, TraceFile } from "./trace-file.js";
import { findTraces, isQuestion, provenStep, summaryOf } from "./trace-summary.js";

export type TraceBookOptions = {
  nodes(): readonly NodeId[];
  /** The data folder, if traces are to be kept for later runs. */
  folder: string | undefined;
  /** The records of a transaction in a node's log; none if the node is down. */
  records(node: NodeId, txn: TxnId): Promise<readonly LogRecord[]>;
  /** Nodes that do not run, if the cluster is over. */
  over?: readonly NodeId[];
};

/** Transactions that are kept. */
const KEPT_MOST = 5000;
/** The memory for all their steps. A put on three replicas takes about 12 kB, and a batch of an import a hundred times as much. */
const MAX_BYTES = shareOfMemory(1 / 128, 4, 8) * MIB;
const LIVES_MOST = 1000;
/** Steps that are kept of a transaction, from its beginning and its end: one in doubt goes on asking. */
const STEPS_MOST = 300;
const AFTERMATH_MS = 100;
/** Readings of the logs, and the time between two, while a transaction seems to be under way. */
const READS_MOST = 5;
const SETTLED_AFTER_MS = 20;

export class TraceBook {
  readonly #options: TraceBookOptions;
  readonly #file: TraceFile | undefined;
  #isRecalled = false;
  readonly #kept = new Map<TxnId, Step[]>();
  /** How many steps of the middle were dropped, of those that had too many. */
  readonly #omitted = new Map<TxnId, number>();
  /** JOINT1. The latest batch of each transaction that was part of one. */
  readonly #batches = new Bounded<TxnId>(KEPT_MOST);
  #bytes = 0;
  #lives: Life[] = [];

  constructor(options: TraceBookOptions) {
    this.#options = options;
    this.#file = options.folder === undefined ? undefined : new TraceFile(options.folder);
  }

  close(): void {
    this.#file?.close();
  }

  /** Takes a line of a journal, and returns its steps: one for each transaction in it. */
  take(line: JournalLine, isTraced = (_: TxnId) => true, holdings?: Step["holdings"]): { txn: TxnId; step: Step }[] {
    const parts = [...splitByTransaction(line)].filter(([txn, part]) => isTraced(txn) && !this.#isStray(txn, part));
    return parts.map(([txn, part]) => this.keep(txn, line.whole ? cutLine(part) : part, holdings));
  }

  /** A call of `outcome` begins no transaction, and is no part of one that has ended. Only its own client asks to settle it. */
  #isStray(txn: TxnId, step: Step): boolean {
    if (!isQuestion(step)) return false;
    const steps = this.#kept.get(txn);
    const settles = step.inputs.some((one) => one.kind === "message" && one.body.kind === "ask" && one.body.settle);
    return !steps || (!settles && summaryOf(txn, steps, this.#options.nodes()).outcome !== "undecided");
  }

  /** The holdings stay in memory, because they would double the size of the file. */
  keep(txn: TxnId, step: Step, holdings?: Step["holdings"]): { txn: TxnId; step: Step } {
    this.#file?.write({ txn, step });
    this.#add(txn, holdings ? { ...step, holdings } : step);
    return { txn, step };
  }

  live(life: Life): void {
    this.#file?.write({ life });
    if (this.#lives.push(life) > LIVES_MOST) this.#lives.shift();
  }

  /** The latest events of nodes. */
  lately(most: number): Life[] {
    return this.#lives.slice(-most);
  }

  /** The steps since a moment, for one who has missed them. */
  since(at: Millis): Step[] {
    return [...this.#kept.values()].flatMap((steps) => steps.filter((step) => step.at >= at));
  }

  async trace(asked: string): Promise<Trace> {
    const txn = transactionOf(checkId(asked));
    const heard = this.heard(txn);
    if (heard) return heard;
    const told = this.#kept.get(txn) ?? [];
    const steps = withLogs(told, await this.#fromSettledLogs(txn));
    if (steps.length === 0) throw new AyesError("not-found", `there is no trace or log record of transaction ${txn}`);
    return this.#traceOf(txn, steps, told.length > 0 ? "journal" : "logs");
  }

  /** A transaction as it was heard from its beginning on, without a look at logs. */
  heard(txn: TxnId): Trace | undefined {
    this.#recall();
    const steps = this.#stepsOf(txn);
    return isFromBeginning(steps) ? this.#traceOf(txn, steps, "journal") : undefined;
  }

  async traces(query?: TraceQuery): Promise<TraceSummary[]> {
    this.#recall();
    const nodes = this.#options.nodes();
    return findTraces(query, [...this.#kept.keys()].reverse(), (txn) => summaryOf(txn, this.#stepsOf(txn), nodes));
  }

  /** A part of a batch has the steps of that batch, unless it was sent again alone. Its own final record adds nothing to them. */
  #stepsOf(txn: TxnId): readonly Step[] {
    const own = this.#kept.get(txn) ?? [];
    const batch = this.#kept.get(this.#batches.get(txn) ?? "");
    return batch && !isFromBeginning(own) ? [...batch, ...own.filter(({ messages }) => messages.length > 0)] : own;
  }

  #traceOf(txn: TxnId, steps: readonly Step[], source: Trace["source"]): Trace {
    const nodes = this.#options.nodes();
    const instants = steps.map(({ at }) => at).filter((at) => at > 0);
    // Later events of nodes matter only while the transaction is undecided, or a node that has crashed is still in doubt.
    const isOpen = summaryOf(txn, steps, nodes).outcome === "undecided" || this.#hasCrashedInDoubt(steps);
    const until = isOpen ? Number.POSITIVE_INFINITY : Math.max(...instants);
    const lives = this.#lives.filter(({ at }) => at >= Math.min(...instants) && at <= until + AFTERMATH_MS);
    const omitted = this.#omitted.get(txn);
    return { txn, source, nodes, steps: [...steps], lives, ...(omitted !== undefined && { omitted }) };
  }

  #hasCrashedInDoubt(steps: readonly Step[]): boolean {
    const prepared = new Map<string, Step>();
    for (const step of steps) {
      for (const { record } of step.records) {
        if (record.kind === "prepared") prepared.set(step.node, step);
        else if (record.kind === "concluded") prepared.delete(step.node);
      }
    }
    return this.#lives.some(
      ({ node, state, at }) => state !== "up" && at >= (prepared.get(node)?.at ?? Number.POSITIVE_INFINITY),
    );
  }

  #add(txn: TxnId, step: Step): void {
    // The trace file of an earlier version can contain such steps.
    if (this.#isStray(txn, step)) return;
    for (const event of step.inputs) {
      if (event.kind !== "message" || event.body.kind !== "prepare") continue;
      for (const part of event.body.parts ?? []) this.#batches.set(part.txn, txn);
    }
    const steps = this.#kept.get(txn);
    if (!steps) this.#kept.set(txn, [step]);
    else if (steps.push(step) > STEPS_MOST) this.#omitOne(txn, steps);
    this.#bytes += bytesOf(step);
    while (this.#kept.size > KEPT_MOST || (this.#bytes > MAX_BYTES && this.#kept.size > 0)) this.#forgetOldest();
  }

  #omitOne(txn: TxnId, steps: Step[]): void {
    const index = steps.findIndex(({ records }, at) => at >= STEPS_MOST / 2 && records.length === 0);
    if (index < 0) return;
    this.#bytes -= bytesOf(steps.splice(index, 1)[0] as Step);
    this.#omitted.set(txn, (this.#omitted.get(txn) ?? 0) + 1);
  }

  #forgetOldest(): void {
    const [oldest] = this.#kept;
    if (!oldest) return;
    const [txn, steps] = oldest;
    for (const step of steps) this.#bytes -= bytesOf(step);
    this.#kept.delete(txn);
    this.#omitted.delete(txn);
  }

  /** Puts what the file has in front of what this run has heard: when first asked, so that no start waits for it. */
  #recall(): void {
    if (this.#isRecalled || !this.#file) return;
    this.#isRecalled = true;
    const entries = this.#file.entries();
    const heard = [...this.#kept].flatMap(([txn, steps]) => steps.map((step) => ({ txn, step })));
    const all = new Map<TxnId, Map<string, Step>>();
    for (const { txn, step } of [...entries.filter((entry) => "step" in entry), ...heard]) {
      const steps = all.get(txn) ?? new Map<string, Step>();
      all.set(txn, steps.set(`${step.node} ${step.epoch} ${step.turn}`, step));
    }
    this.#kept.clear();
    this.#omitted.clear();
    this.#bytes = 0;
    const beginOf = (steps: Map<string, Step>) => [...steps.values()][0]?.at ?? 0;
    const sorted = [...all].sort(([, one], [, other]) => beginOf(one) - beginOf(other));
    for (const [txn, steps] of sorted) for (const step of steps.values()) this.#add(txn, step);
    this.#lives = livesIn(entries, this.#options.over).slice(-LIVES_MOST);
  }

  /** A commit is answered before its end is in any log, which follows within milliseconds (VOTE1). */
  async #fromSettledLogs(txn: TxnId): Promise<Step[]> {
    for (let reads = 1; ; reads += 1) {
      const steps = await this.#fromLogs(txn);
      const isOpen = steps.length > 0 && summaryOf(txn, steps, this.#options.nodes()).outcome === "undecided";
      if (!isOpen || reads === READS_MOST) return steps;
      await sleep(SETTLED_AFTER_MS);
    }
  }

  async #fromLogs(txn: TxnId): Promise<Step[]> {
    const logs = this.#options.nodes().map(async (node) => {
      const records = await this.#options.records(node, txn);
      return records.map((record, turn) => provenStep(node, record, turn));
    });
    return (await Promise.all(logs)).flat();
  }
}

/** The steps of a node share the entries of their holdings, so those would be counted many times. */
function bytesOf({ holdings: _, ...step }: Step): number {
  return heapBytesOf(step);
}

/** Whether its first request was heard. Under load a node is heard only once a transaction has got stuck. */
function isFromBeginning(steps: readonly Step[]): boolean {
  const begins = ({ kind }: Message) => kind === "begin" || kind === "prepare";
  return steps.some(({ inputs }) => inputs.some((event) => event.kind === "message" && begins(event.body)));
}

/** Puts what only logs tell in front of what was heard. */
function withLogs(heard: readonly Step[], logged: readonly Step[]): readonly Step[] {
  const nameOf = (node: NodeId, { record }: Append) => `${node} ${textOf(record)}`;
  const known = new Set(heard.flatMap(({ node, records }) => records.map((record) => nameOf(node, record))));
  return [
    ...logged.filter(({ node, records }) => !records.some((record) => known.has(nameOf(node, record)))),
    ...heard,
  ];
}
