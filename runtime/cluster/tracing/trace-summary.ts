/** Sums up traced transactions by their steps, whether these come from the journal, a recording or logs. */

import type { Message, OutcomeReport } from "../../../actors/message.js";
import { isDiscard, type LogRecord, wayOf } from "../../../actors/record.js";
import type { Key, Millis, NodeId, Outcome, ProtocolName, TxnId, Way, Why } from "../../../actors/transaction.js";
import type { Step, TraceQuery, TraceSummary } from "../../api/cluster/tracing.js";
import { isTurnedAway, shownLocks, shownWhy } from "../../encoding/user-keys.js";
import { cutLine } from "../../nodes/instrumentation/trace-filter.js";
import { isStoreLane } from "../../participants/recovery/reports.js";
import { checkTraceQuery, fitsTraceQuery } from "../../validation/traces.js";
import { heuristicsOf } from "./trace-heuristics.js";
import { titleOf } from "./trace-title.js";

type Findings = {
  protocol: ProtocolName | undefined;
  way: Way | undefined;
  coordinator: NodeId | undefined;
  outcome: Outcome | undefined;
  why: Why | undefined;
  /** What its caller was told, which a node that was asked later need not know. */
  toldWhy: Why | undefined;
  /** Whether its last request was turned away. */
  isRefused: boolean;
  keys: string[];
  answeredAt: number | undefined;
  /** Nodes that have promised and do not know the outcome. */
  waiting: Set<NodeId>;
};

/** Finds the transactions that fit a query. `txns` must be sorted, newest first. */
export function findTraces(
  query: TraceQuery | undefined,
  txns: Iterable<TxnId>,
  summarize: (txn: TxnId) => TraceSummary,
): TraceSummary[] {
  const asked = checkTraceQuery(query);
  const now = Date.now();
  const found: TraceSummary[] = [];
  for (const txn of txns) {
    if (found.length >= asked.limit) break;
    const summary = summarize(txn);
    if (fitsTraceQuery(summary, asked, now)) found.push(summary);
  }
  return found;
}

/** Whether a node has only answered a question for the outcome. Such a step belongs to a transaction, but it begins none. */
export function isQuestion({ inputs, records, messages }: Pick<Step, "inputs" | "records" | "messages">): boolean {
  const onlyAsks = inputs.length > 0 && inputs.every((one) => one.kind === "message" && one.body.kind === "ask");
  return onlyAsks && records.length === 0 && messages.every(({ body }) => body.kind === "outcome");
}

/** The step that a record of a log proves. Which messages led to it is not known. */
export function provenStep(node: NodeId, record: LogRecord, turn: number, keys: Key[] = []): Step {
  const at = "at" in record ? record.at : 0;
  const records = [{ record, forced: true }];
  return cutLine({ node, epoch: 0, turn, at, inputs: [], records, messages: [], keys, flushed: true });
}

export function summaryOf(txn: TxnId, steps: readonly Step[], nodes: readonly NodeId[]): TraceSummary {
  const found: Findings = {
    protocol: undefined,
    way: undefined,
    coordinator: undefined,
    outcome: undefined,
    why: undefined,
    toldWhy: undefined,
    isRefused: false,
    keys: [],
    answeredAt: undefined,
    waiting: new Set(),
  };
  for (const step of steps) if (!isStoreLane(step.node)) note(step, found);
  const counting = countingIn(steps, nodes);
  found.answeredAt ??= counting.committedAt;
  const instants = steps.map(({ at }) => at).filter((at) => at > 0);
  const startedAt = instants.length > 0 ? Math.min(...instants) : 0;
  const { keys, files } = shownLocks([...new Set(found.keys)]);
  const { protocol = "2pc", way = "led", coordinator, answeredAt } = found;
  const outcome = outcomeOf(found);
  // A request that was refused at first may commit when it is sent again.
  const why = outcome === "committed" ? undefined : (found.toldWhy ?? found.why);
  const forced = heuristicsOf(steps);
  const { title, internal } = titleOf(steps);
  // A transaction in which a database takes part belongs to the application, whatever it writes here.
  const isInternal = internal && !steps.some(({ node }) => isStoreLane(node));
  return {
    txn,
    ...(title !== undefined && { title }),
    ...(isInternal && { internal }),
    protocol,
    outcome,
    keys,
    nodes: [...new Set(steps.map(({ node }) => node))],
    startedAt,
    messages: steps.reduce(
      (sum, { messages }) => sum + messages.filter(({ target }) => nodes.includes(target)).length,
      counting.messages,
    ),
    forcedWrites: steps.reduce((sum, { records }) => sum + records.filter(({ forced }) => forced).length, 0),
    ...(way !== "led" && { way }),
    ...(coordinator !== undefined && { coordinator }),
    ...(why && { why: shownWhy(why) }),
    ...(forced.length > 0 && { forced }),
    ...(files.length > 0 && { files }),
    ...(answeredAt !== undefined && { tookMs: Math.max(0, answeredAt - startedAt) }),
  };
}

/** VOTE1. The messages to and from a client that counts the votes, and the time of the last vote if the client has committed. */
function countingIn(steps: readonly Step[], nodes: readonly NodeId[]): { messages: number; committedAt?: Millis } {
  const isOfCount = (peer: string, body: Message) => !nodes.includes(peer) && "attempt" in body;
  const own = steps.filter(({ node }) => !isStoreLane(node));
  const received = own.flatMap(({ inputs }) =>
    inputs.flatMap((event) => (event.kind === "message" && isOfCount(event.source, event.body) ? event.body : [])),
  );
  if (!received.some((body) => body.kind === "prepare" && body.way === "counted")) return { messages: 0 };
  const votes = own.filter(({ messages }) => messages.some(({ target, body }) => isOfCount(target, body)));
  const messages = received.length + votes.length;
  if (!received.some((body) => body.kind === "decide" && body.outcome === "committed")) return { messages };
  return { messages, committedAt: Math.max(...votes.map(({ at, flushedAfterMs = 0 }) => at + flushedAfterMs)) };
}

function outcomeOf({ outcome, answeredAt, waiting, isRefused }: Findings): TraceSummary["outcome"] {
  // An outcome that only a dead coordinator has decided is not known.
  if (answeredAt === undefined && waiting.size > 0) return "undecided";
  return outcome ?? (isRefused ? "aborted" : "undecided");
}

function note({ node, at, flushedAfterMs = 0, inputs, records, messages }: Step, found: Findings): void {
  for (const event of inputs) if (event.kind === "message") noteInput(event.body, node, found);
  for (const { record } of records) noteRecord(record, node, found);
  for (const { body } of messages) if (body.kind === "outcome") noteAnswer(body, at + flushedAfterMs, found);
}

function noteRecord(logged: LogRecord, node: NodeId, found: Findings): void {
  // HEU3. What a person has forced is no outcome. The real one may come later.
  if (logged.kind === "forced") return;
  const record = logged.kind === "mismatched" ? logged.real : logged;
  if (record.kind === "claimed") found.way = "register";
  if (record.kind === "concluded") found.waiting.delete(node);
  if (isDiscard(record)) return;
  if (record.kind === "concluded" || record.kind === "prepared") found.way ??= wayOf(record);
  if (record.kind === "prepared") {
    found.waiting.add(node);
    found.keys.push(...record.writes.map(({ key }) => key), ...record.reads);
    found.protocol ??= record.membership ? "3pc" : "2pc";
    found.coordinator ??= record.coordinator;
  }
  if ("outcome" in record) found.outcome = record.outcome;
  if ("why" in record) found.why ??= record.why;
}

function noteAnswer(report: OutcomeReport, at: Millis, found: Findings): void {
  const { standing, refused } = report;
  found.isRefused ||= isTurnedAway(report);
  found.toldWhy ??= refused ?? (standing.state === "aborted" ? standing.why : undefined);
  if (standing.state !== "committed" && standing.state !== "aborted") return;
  found.outcome ??= standing.state;
  found.answeredAt ??= at;
}

function noteInput(body: Message, node: NodeId, found: Findings): void {
  if (body.kind === "begin") found.coordinator ??= node;
  if (body.kind !== "begin" && body.kind !== "prepare") return;
  found.isRefused = false;
  found.protocol ??= body.protocol;
  if (body.kind === "prepare" && body.way === "counted") found.way ??= body.way;
  for (const entry of [...body.operations, ...body.checks]) if ("key" in entry) found.keys.push(entry.key);
}
