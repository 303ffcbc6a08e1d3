/** Filters the journal of a node for traces: a share of all transactions, with long values cut. */

import { Hash } from "../../../actors/data/hash.js";
import type { Begin, Message, Prepare } from "../../../actors/message.js";
import type { Event } from "../../../actors/protocol.js";
import type { Append, LogRecord } from "../../../actors/record.js";
import type { Check, NodeId, Operation, TxnId } from "../../../actors/transaction.js";
import type { JournalLine } from "../../api/cluster/journal.js";

/**
 * `whole`: all lines as they are. `recorded`: all, after a standpoint. `share`: this part of all transactions, cut to
 * size.
 */
export type TraceFilter = "whole" | "recorded" | { share: number };

const TEXT_MOST = 200;
const ITEMS_MOST = 50;
const HASHES = 2 ** 53;

/** The part of a line that passes, if there is one. */
export function filtered(line: JournalLine, filter: TraceFilter): JournalLine | undefined {
  if (filter === "whole" || filter === "recorded") return line;
  const shown = shownIn(line, filter.share);
  const part = shown.size > 0 && partOf(line, (txn) => txn !== undefined && shown.has(txn));
  return part ? cutLine(part) : undefined;
}

/** Every turn passes here during a trace, and hardly any is shown: so nothing is built before it is needed. */
function shownIn({ inputs, records, messages }: JournalLine, share: number): Set<TxnId> {
  const shown = new Set<TxnId>();
  const look = (txn: TxnId | undefined) => {
    if (txn !== undefined && isAmong(txn, share)) shown.add(txn);
  };
  for (const event of inputs) look(txnIn(event));
  for (const { record } of records) look(subjectOf(record));
  for (const { body } of messages) look(subjectOf(body));
  return shown;
}

/** Cuts long texts, bytes and lists in a line. The result is for people, not to be run again. */
export function cutLine(line: JournalLine): JournalLine {
  const { node, records, messages } = line;
  const inputs = line.inputs.map((event) => cutInput(event, node));
  return { ...line, inputs, records: records.map(cut), messages: messages.map(cut) };
}

/** One of the many copies of a request keeps all keys: the coordinator's, or the first replica's if the client counts the votes. */
function cutInput(event: Event, node: NodeId): Event {
  if (event.kind !== "message" || !isRequestAt(node, event.body)) return cut(event);
  const { operations, checks } = event.body;
  const body = { ...cut(event.body), operations: operations.map(cutEntry), checks: checks.map(cutEntry) };
  return { ...event, body };
}

function isRequestAt(node: NodeId, body: Message): body is Begin | Prepare {
  return body.kind === "begin" || (body.kind === "prepare" && body.way === "counted" && body.participants[0] === node);
}

function cutEntry<Entry extends Operation | Check>(entry: Entry, index: number): Entry {
  if (index < ITEMS_MOST) return cut(entry);
  return "value" in entry ? { ...entry, value: "…" } : entry;
}

/** Whether a transaction belongs to this share of all. Every node answers alike. */
export function isAmong(txn: TxnId, share: number): boolean {
  return share >= 1 || new Hash().text(txn).digest() < share * HASHES;
}

/** The part of a line that is about these transactions. */
export function partOf(journal: JournalLine, isMeant: (txn: TxnId | undefined) => boolean): JournalLine | undefined {
  const { whole: _, ...line } = journal;
  const inputs = line.inputs.filter((event) => isMeant(txnIn(event)));
  const records = line.records.filter(({ record }) => isMeant(subjectOf(record)));
  const messages = line.messages.filter(({ body }) => isMeant(subjectOf(body)));
  if (inputs.length + records.length + messages.length === 0) return undefined;
  // A reported crash belongs to no transaction, but it may be the cause of this step.
  const causes = line.inputs.filter((event) => (event.kind === "peer" ? !event.up : isMeant(txnIn(event))));
  return { ...line, inputs: causes, records, messages, keys: [] };
}

/** Splits a line into the result of `partOf` for each of its transactions. It reads the line once, however many there are. */
export function splitByTransaction(journal: JournalLine): Map<TxnId, JournalLine> {
  const { whole: _, ...line } = journal;
  const parts = new Map<TxnId, JournalLine & { inputs: Event[]; records: Append[] }>();
  for (const txn of subjectsOf(line)) parts.set(txn, { ...line, inputs: [], records: [], messages: [], keys: [] });
  const partFor = (txn: TxnId | undefined) => (txn === undefined ? undefined : parts.get(txn));
  for (const event of line.inputs) {
    if (event.kind !== "peer") partFor(txnIn(event))?.inputs.push(event);
    else if (!event.up) for (const { inputs } of parts.values()) inputs.push(event);
  }
  for (const append of line.records) partFor(subjectOf(append.record))?.records.push(append);
  for (const message of line.messages) partFor(subjectOf(message.body))?.messages.push(message);
  return parts;
}

/** The transactions that a line is about. */
export function subjectsOf({ inputs, records, messages }: JournalLine): Set<TxnId> {
  const subjects = [
    ...inputs.map(txnIn),
    ...records.map(({ record }) => subjectOf(record)),
    ...messages.map(({ body }) => subjectOf(body)),
  ];
  return new Set(subjects.filter((txn) => txn !== undefined));
}

function txnIn(event: Event): TxnId | undefined {
  return event.kind === "message" ? subjectOf(event.body) : undefined;
}

function subjectOf(said: Message | LogRecord): TxnId | undefined {
  return "txn" in said ? said.txn : undefined;
}

function cut<T>(data: T): T {
  return cutAny(data) as T;
}

function cutAny(data: unknown): unknown {
  // `join` copies the characters. A slice or a template would keep the whole text in memory.
  if (typeof data === "string") return data.length > TEXT_MOST ? [data.slice(0, TEXT_MOST), "…"].join("") : data;
  if (typeof data !== "object" || data === null) return data;
  if (data instanceof Uint8Array) return `${data.length} bytes`;
  if (Array.isArray(data)) return data.slice(0, ITEMS_MOST).map(cutAny);
  // Part of a key would be another key, and each part of a batch must find the batch.
  return Object.fromEntries(
    Object.entries(data).map(([name, value]) => [name, name === "key" || name === "parts" ? value : cutAny(value)]),
  );
}
