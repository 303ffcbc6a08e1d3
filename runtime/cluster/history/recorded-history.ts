/** Shows the past of a recorded cluster: nodes, locks and values after every turn. A step is a turn of a node. */

import { compareKeys } from "../../../actors/data/key-order.js";
import type { TransactionRecord } from "../../../actors/record.js";
import type { Key, NodeId, TxnId } from "../../../actors/transaction.js";
import type { JournalLine } from "../../api/cluster/journal.js";
import type { Heading, RecordingEntry } from "../../api/cluster/recording.js";
import type { Step, Trace, TraceQuery, TraceSummary } from "../../api/cluster/tracing.js";
import { AyesError } from "../../api/errors.js";
import { transactionOf } from "../../encoding/batch-ids.js";
import { shownLocks } from "../../encoding/user-keys.js";
import { journalText } from "../../nodes/instrumentation/journal-text.js";
import { cutLine, splitByTransaction } from "../../nodes/instrumentation/trace-filter.js";
import { checkId } from "../../validation/transactions.js";
import { roleOf } from "../data-folder/cluster-file.js";
import { findTraces, isQuestion, summaryOf } from "../tracing/trace-summary.js";
import { RecordedNode } from "./recorded-node.js";
import type { History, Past, PastDoubt, PastMoment, PastQuery } from "./types.js";
import { isShown, pageOf } from "./values.js";

/** Reads a recording as far as it goes. Rejects with `invalid` for what is none. */
export async function historyOfRecording(place: string, entries: AsyncIterable<RecordingEntry>): Promise<History> {
  let heading: Heading | undefined;
  const rest: RecordingEntry[] = [];
  for await (const entry of entries) {
    if (entry.kind === "recording") heading ??= entry;
    else rest.push(entry);
  }
  if (!heading) throw new AyesError("invalid", `${place} is not a recording: it has no recording header`);
  return new RecordedHistory(place, heading, rest);
}

const TEXT_MOST = 500;

class RecordedHistory implements History {
  readonly past: Past;
  readonly #heading: Heading;
  readonly #entries: readonly RecordingEntry[];
  /** Where the turns stand among the entries. */
  readonly #turns: number[];
  readonly #ids: readonly NodeId[];
  /** All turns about each transaction. */
  readonly #lines = new Map<TxnId, JournalLine[]>();
  #nodes: Map<NodeId, RecordedNode> = new Map();
  /** How many entries are folded into the nodes. */
  #folded = 0;

  constructor(place: string, heading: Heading, entries: readonly RecordingEntry[]) {
    this.#heading = heading;
    this.#entries = entries;
    this.#turns = [...entries.entries()].flatMap(([index, { kind }]) => (kind === "turn" ? [index] : []));
    // With nodes that were added later.
    const told = entries.flatMap((entry) => (entry.kind === "standpoint" ? [entry.node] : []));
    this.#ids = [...new Set([...heading.coordinators, ...heading.replicas, ...told])];
    for (const entry of entries) {
      if (entry.kind !== "turn") continue;
      for (const [txn, part] of splitByTransaction(entry.line)) {
        const lines = this.#lines.get(txn);
        if (lines) lines.push(part);
        else if (!isQuestion(part)) this.#lines.set(txn, [part]);
      }
    }
    this.#fold(entries.length);
    const { cluster, protocol, membership } = heading;
    this.past = {
      ...{ source: "recording" as const, place, cluster, protocol, membership },
      ...{ steps: this.#turns.length, first: 0, last: 0, complete: true },
      nodes: this.#shown(),
      inDoubt: this.#doubts(),
      locks: this.#locks(),
    };
  }

  stepAt(): number {
    throw new AyesError("invalid", "a recording has steps, not commit positions", { next: "use --step" });
  }

  at({ step, replica = this.#heading.replicas[0] ?? "", ...query }: PastQuery): PastMoment {
    const { steps } = this.past;
    if (!Number.isInteger(step) || step < 0 || step > steps) {
      throw new AyesError("invalid", `step must be an integer from 0 to ${steps}, not ${step}`);
    }
    this.#fold(step === steps ? this.#entries.length : (this.#turns[step] ?? 0));
    const node = this.#nodes.get(replica);
    if (!node)
      throw new AyesError("no-such-node", `there is no node ${replica}. The nodes are ${this.#ids.join(", ")}`);
    const line = this.#lineAt(step);
    return {
      step,
      ...(line && { event: { text: journalText(line).slice(0, TEXT_MOST), node: line.node, at: line.at } }),
      nodes: this.#shown(),
      locks: this.#locks(),
      inDoubt: this.#doubts(),
      ...pageOf({ keys: (prefix, from) => keysOf(node, prefix, from) }, (key) => node.data.get(key), query),
    };
  }

  transactions(query?: TraceQuery): TraceSummary[] {
    return findTraces(query, [...this.#lines.keys()].reverse(), (txn) => summaryOf(txn, this.#steps(txn), this.#ids));
  }

  trace(asked: string): Trace {
    const txn = transactionOf(checkId(asked));
    const steps = this.#steps(txn);
    if (steps.length === 0) throw new AyesError("not-found", `transaction ${txn} is not in the recording`);
    const [first, last] = [Math.min(...steps.map(({ at }) => at)), Math.max(...steps.map(({ at }) => at))];
    const lives = this.#entries.flatMap((entry) => (entry.kind === "life" ? [entry.life] : []));
    return {
      ...{ txn, source: "journal", nodes: this.#ids, steps },
      lives: lives.filter(({ at }) => at >= first && at <= last),
    };
  }

  #steps(txn: TxnId): Step[] {
    return (this.#lines.get(txn) ?? []).map(cutLine);
  }

  #lineAt(step: number): JournalLine | undefined {
    const entry = this.#entries[this.#turns[step - 1] ?? -1];
    return entry?.kind === "turn" ? entry.line : undefined;
  }

  /** Goes forward from the current step, or begins again for an earlier one. */
  #fold(until: number): void {
    if (until < this.#folded || this.#nodes.size === 0) {
      this.#nodes = new Map(this.#ids.map((id) => [id, new RecordedNode(id, roleOf(id, this.#heading))]));
      this.#folded = 0;
    }
    for (; this.#folded < until; this.#folded += 1) this.#take(this.#entries[this.#folded] as RecordingEntry);
  }

  #take(entry: RecordingEntry): void {
    if (entry.kind === "standpoint") this.#nodes.get(entry.node)?.begin(entry);
    else if (entry.kind === "rows") this.#nodes.get(entry.node)?.take(entry);
    else if (entry.kind === "turn") this.#nodes.get(entry.line.node)?.turn(entry.line);
    else if (entry.kind === "life") this.#nodes.get(entry.life.node)?.live(entry.life);
  }

  #shown() {
    return [...this.#nodes.values()].map(({ shown }) => shown);
  }

  #locks() {
    return [...this.#nodes.values()].flatMap((node) => node.locks());
  }

  #doubts(): PastDoubt[] {
    const open = new Map<TxnId, PastDoubt>();
    for (const node of this.#nodes.values()) {
      for (const record of node.open()) {
        const doubt = open.getOrInsertComputed(record.txn, () => doubtOf(record.txn));
        noteDoubt(doubt, node, record);
      }
    }
    return [...open.values()];
  }
}

function doubtOf(txn: TxnId): PastDoubt {
  return { txn, keys: [], at: Number.POSITIVE_INFINITY, logs: {}, waitingFor: [] };
}

function noteDoubt(doubt: PastDoubt, node: RecordedNode, record: TransactionRecord): void {
  doubt.logs[node.id] = "outcome" in record ? `${record.kind} ${record.outcome}` : record.kind;
  if ("at" in record) doubt.at = Math.min(doubt.at, record.at);
  if ("coordinator" in record && !doubt.waitingFor.includes(record.coordinator))
    doubt.waitingFor.push(record.coordinator);
  const { writes = [], reads = [] } = node.promise(record.txn) ?? {};
  if (doubt.keys.length === 0) doubt.keys = shownLocks([...writes.map(({ key }) => key), ...reads]).keys;
}

function* keysOf({ data }: RecordedNode, prefix: Key, from: Key | undefined): Iterable<Key> {
  const isMeant = (key: Key) =>
    isShown(key) && key.startsWith(prefix) && (from === undefined || compareKeys(key, from) >= 0);
  yield* [...data.keys()].filter(isMeant).sort(compareKeys);
}
