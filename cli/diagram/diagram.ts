/** Diagram of a transaction as data, which text, SVG and dashboard draw: lanes, messages, records, phases, waits. */

import type { Message } from "../../actors/message.js";
import type { LogRecord } from "../../actors/record.js";
import { REGISTER } from "../../actors/two-phase/variants/register.js";
import type { Life, Trace } from "../../runtime/api/cluster/tracing.js";
import { messageText, recordText } from "../../runtime/nodes/instrumentation/journal-text.js";
import { accountOf, type Costs, castOf } from "./account.js";
import { type LockBar, locksOf, type PhaseSpan, phasesOf, type WaitBar, waitBar } from "./bars.js";
import { CLIENT, flushOf, isOutside, type Order, orderOf, type PlayedTrace, type Point } from "./causality.js";
import { type Part, type Row, type RowNumber, rowsOf } from "./rows.js";
import { type End, endOf } from "./story.js";
import { type Suspicion, separates, suspicionsOf } from "./suspicions.js";
import { waitsOf } from "./waiting.js";

/**
 * A vertical line of the picture: a node, a database or anything else that takes part, or all clients. One that `isUnseen`
 * has said something, but its own turns are not in the trace: a participant knows only its own.
 */
export type Lane = { id: string; isClient: boolean; isUnseen: boolean };

/** A message. Without `takenAt` it is on its way, or lost. Times are milliseconds since the first event. */
export type Arrow = {
  row: RowNumber;
  part: Part;
  body: Message;
  source: string;
  target: string;
  sentAt: number;
  takenAt?: number;
  /** The turns that sent and took it, as `turns` of the diagram count them. */
  leaves: number;
  arrives?: number;
  /** Whether it was dropped, or one of its ends went down before it was taken. */
  isLost: boolean;
  /** The turn in which a person or a cut link dropped it, and the time of that. */
  droppedAt?: number;
  droppedMs?: number;
  /** The incarnation that sent it. */
  epoch?: number;
  note: string;
};

/** A record in a log. */
export type Mark = { row: RowNumber; lane: string; record: LogRecord; forced: boolean; note: string };

/** A node went down, or served again. */
export type Break = { lane: string; row: RowNumber; state: Life["state"]; up: boolean; note: string };

/** An event to which rows belong: a turn of a node, its crash or restart. Numbers are in causal order. */
export type Turn = { number: number; lane: string };

/** Rows that say what earlier ones have said already. Most of them are `body` from the `senders`, and `often` says how many. */
export type Fold = {
  row: RowNumber;
  left: number;
  ms: number;
  says: string;
  senders: string[];
  body: Message;
  /** One of the receivers of `body`. */
  target: string;
  often: string;
};

export type Diagram = {
  trace: PlayedTrace;
  txn: string;
  source: Trace["source"];
  /** Whether steps of the middle are missing, so that counts are too low. */
  isCut: boolean;
  lanes: Lane[];
  coordinator: string | undefined;
  /** The nodes that were asked to vote. */
  participants: readonly string[];
  rows: number;
  /** Milliseconds from the first event to each row. They never run backwards. */
  times: number[];
  /** The turn of each row. */
  turns: Turn[];
  /** The turns that are known to be caused by a timeout. */
  timeouts: number[];
  startedAt: number;
  arrows: Arrow[];
  marks: Mark[];
  phases: PhaseSpan[];
  locks: LockBar[];
  waits: WaitBar[];
  breaks: Break[];
  suspicions: Suspicion[];
  folds: Fold[];
  costs: Costs;
  end: End;
};

export function diagramOf(trace: PlayedTrace): Diagram {
  const order = orderOf(trace);
  const waits = waitsOf(order);
  const { participants, coordinator } = castOf(order);
  const lanes = lanesOf(order, coordinator);
  const rows = rowsOf(order, waits).filter(({ point }) => lanes.some(({ id }) => id === point.lane));
  const startedAt = order.points.find(({ lane }) => lanes.some(({ id }) => id === lane))?.at ?? 0;
  const since = ({ at, lateMs = 0 }: Point) => Math.max(0, at + lateMs - startedAt);
  return {
    trace,
    txn: trace.txn,
    source: trace.source,
    isCut: trace.omitted !== undefined,
    lanes,
    coordinator,
    participants,
    rows: rows.length,
    times: rising(rows.map(({ point }) => since(point))),
    turns: rows.map(({ point }) => ({ number: point.row, lane: point.lane })),
    timeouts: order.points.flatMap(({ step, row }) => (step?.inputs.some(({ kind }) => kind === "alarm") ? [row] : [])),
    startedAt,
    arrows: rows
      .flatMap((row, number) => arrowIn(row, number, trace.txn, since))
      .map((one) => withFate(one, order, lanes)),
    marks: rows.flatMap((row, number) => markIn(row, number, trace.txn)),
    phases: phasesOf(rows, order.lanes),
    locks: locksOf(rows, order.lanes),
    waits: waits.map((wait) => waitBar(wait, rows)),
    breaks: rows.flatMap(breakIn),
    suspicions: suspicionsOf(order),
    folds: [],
    costs: accountOf(order),
    end: endOf(order, waits),
  };
}

/** Rows follow causes, which the clocks of two nodes may contradict. */
function rising(times: readonly number[]): number[] {
  let latest = 0;
  return times.map((ms) => {
    latest = Math.max(latest, ms);
    return latest;
  });
}

/** Lanes of all that took part or were asked, clients first. */
function lanesOf({ points, passages, lanes, trace }: Order, coordinator: string | undefined): Lane[] {
  const present = new Set(points.flatMap(({ lane, life }) => (life ? [] : [lane])));
  for (const { target } of passages) present.add(target);
  // In the playground, a person can kill the coordinator before any node has needed it.
  if (trace.stepped && coordinator !== undefined) present.add(coordinator);
  const speaks = (id: string) => passages.some(({ source }) => source === id);
  const isUnseen = (id: string) => !isOutside(id) && speaks(id) && !trace.steps.some(({ node }) => node === id);
  const ids = [...new Set([CLIENT, ...lanes, REGISTER])].filter((id) => present.has(id));
  return ids.map((id) => ({ id, isClient: id === CLIENT, isUnseen: isUnseen(id) }));
}

/** Removes the id of the transaction, which would stand in each line. */
function without(txn: string, text: string): string {
  return text.replace(` ${txn}`, "");
}

function arrowIn(row: Row, number: RowNumber, txn: string, since: (point: Point) => number): Omit<Arrow, "isLost">[] {
  if (row.is !== "message") return [];
  const { body, source, target, leaves, arrives, dropped } = row.passage;
  const sender = leaves.step && { epoch: leaves.step.epoch };
  const taken = arrives && { takenAt: since(arrives), arrives: arrives.row };
  const note = without(txn, messageText(body)).replace("unseen refused", "refused");
  const sent = {
    sentAt: since(leaves) + flushOf(leaves),
    leaves: leaves.row,
    ...(dropped && { droppedAt: dropped.row, droppedMs: since(dropped) }),
  };
  return [{ row: number, part: row.part, body, source, target, ...sent, ...taken, ...sender, note }];
}

/** What nobody took is lost if its target was down then, or one of its ends went down later, and else on its way. */
function withFate(arrow: Omit<Arrow, "isLost">, order: Order, lanes: readonly Lane[]): Arrow {
  const { points } = order;
  const { source, target, takenAt, leaves } = arrow;
  if (takenAt !== undefined || arrow.droppedAt !== undefined) return { ...arrow, isLost: takenAt === undefined };
  if (suspicionsOf(order).some((one) => separates(one, source, target))) return { ...arrow, isLost: true };
  const isDeath = ({ life }: Point) => life !== undefined && life.state !== "up";
  const then = points.slice(0, leaves).findLast(({ lane, life }) => lane === target && life);
  const diesLater = points.slice(leaves).some((point) => isDeath(point) && [source, target].includes(point.lane));
  // One that is unseen may have taken it in time.
  const isSeen = !lanes.some(({ id, isUnseen }) => id === target && isUnseen);
  return { ...arrow, isLost: (then !== undefined && isDeath(then)) || (isSeen && diesLater) };
}

function markIn(row: Row, number: RowNumber, txn: string): Mark[] {
  const append = row.is === "record" ? row.point.step?.records[row.order] : undefined;
  if (!append) return [];
  const { record, forced } = append;
  return [{ row: number, lane: row.point.lane, record, forced, note: without(txn, recordText(record)) }];
}

function breakIn({ is, point: { lane, life } }: Row, row: RowNumber): Break[] {
  if (is !== "life" || !life) return [];
  return [{ lane, row, state: life.state, up: life.state === "up", note: lifeText(life) }];
}

function lifeText({ state, reason }: Life): string {
  if (state === "up") return `up again${reason ? `: ${reason}` : ", log replayed"}`;
  if (state === "starting") return "starting and replaying its log";
  return `${state === "held" ? "down" : state}${reason ? `: ${reason}` : ""}`;
}
