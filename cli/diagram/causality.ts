/** Orders the events of a trace causally, whatever the clocks of the nodes say. */

import type { Message } from "../../actors/message.js";
import { REGISTER } from "../../actors/two-phase/variants/register.js";
import type { Life, Step, Trace } from "../../runtime/api/cluster/tracing.js";

/** A message that a person dropped. It is the latest message of its kind that was in flight on its link. */
export type Loss = { source: string; target: string; kind: string; at: number };

/** A trace, with facts that no node can know. */
export type PlayedTrace = Trace & {
  /** In the playground, each action is a frame of its own, and dropped messages are known. */
  stepped?: { losses: readonly Loss[] };
  /** The model checker or the playground can cut links, and `lives` lists every real crash. */
  partitioned?: true;
  /** The locks that other transactions held during this one. */
  otherLocks?: readonly { node: string; txn: string; key: string }[];
};

/**
 * An event of a lane: a turn of a node, its crash or restart, a lost message, or a message of a client. The event happened
 * `lateMs` after `at`, which only fixes its place in the order.
 */
export type Point = { lane: string; at: number; row: number; step?: Step; life?: Life; loss?: Loss; lateMs?: number };

/** A message between two points; without `arrives` it was not taken. */
export type Passage = {
  body: Message;
  source: string;
  target: string;
  leaves: Point;
  arrives?: Point;
  dropped?: Point;
};

/** All points in causal order, counted by `row`, and the messages between them. */
export type Order = { trace: PlayedTrace; lanes: readonly string[]; points: Point[]; passages: Passage[] };

/** The lane of all clients. */
export const CLIENT = "client";

/** Whether this lane has no turns of its own. Such a one takes messages at once. */
export function isOutside(lane: string): boolean {
  return lane === CLIENT || lane === REGISTER;
}

/** Further than any real turn lies from the next: what clients do is put right beside what it causes or follows from. */
const BESIDE_MS = 0.001;
const TOGETHER_MS = 250;

export function orderOf(trace: PlayedTrace): Order {
  // Databases, folders and other programs need not be among the nodes.
  const lanes = [...new Set([...trace.nodes, ...trace.steps.map(({ node }) => node)])];
  const points = pointsOf(trace);
  const passages = passagesOf(points, lanes, trace);
  const ends = passages.flatMap(({ leaves, arrives }) => (arrives ? [leaves, arrives] : [leaves]));
  const all = [...new Set([...points, ...ends])];
  return { trace, lanes, points: sorted(all, passages), passages };
}

/** Collects turns, and crashes and restarts of nodes that took part or were waited for. */
function pointsOf({ steps, lives, stepped }: PlayedTrace): Point[] {
  const turns = steps.map((step): Point => ({ lane: step.node, at: step.at, row: 0, step }));
  const fates = lives.flatMap((life, index): Point[] => {
    const before = lives.slice(0, index).findLast(({ node }) => node === life.node);
    // To a coordinator that has started anew, all others seem to come up.
    if (life.state === "up" && (before ? before.state === "up" : hasWorked(life, steps))) return [];
    const at = Math.min(life.at, firstTurnOf(life, before, steps), firstReactionTo(life, before, steps));
    return [{ lane: life.node, at, row: 0, life }];
  });
  const losses = (stepped?.losses ?? []).map((loss): Point => ({ lane: loss.target, at: loss.at, row: 0, loss }));
  const points = [...turns, ...fates, ...losses].sort(earlier);
  // A record without a time was written after the one before it.
  const latest = new Map<string, number>();
  for (const point of points) {
    point.at = point.at || (latest.get(point.lane) ?? Math.max(0, ...points.map(({ at }) => at)));
    latest.set(point.lane, point.at);
  }
  return points;
}

function hasWorked({ node, at, epoch }: Life, steps: readonly Step[]): boolean {
  return steps.some((step) => step.node === node && step.epoch === epoch && step.at < at);
}

/** A node that has started works a moment before others hear that it is up. */
function firstTurnOf({ node, state, epoch, at }: Life, before: Life | undefined, steps: readonly Step[]): number {
  if (state !== "up" || before?.state !== "starting") return at;
  const first = steps.find((step) => step.node === node && step.epoch === epoch && step.at > before.at + BESIDE_MS);
  return first ? first.at - BESIDE_MS : at;
}

/** Other nodes can learn of a crash before the supervisor has noted its time. The cause must still come before its effect. */
function firstReactionTo({ node, state, epoch, at }: Life, before: Life | undefined, steps: readonly Step[]): number {
  if (state === "up" || (before !== undefined && before.state !== "up")) return at;
  const isReported = ({ inputs }: Step) =>
    inputs.some((event) => event.kind === "peer" && !event.up && event.node === node && event.epoch === epoch);
  const lastTurn = Math.max(...steps.filter((step) => step.node === node && step.at <= at).map((step) => step.at));
  const reactions = steps.filter((step) => step.at > lastTurn + BESIDE_MS && isReported(step));
  return Math.min(at, ...reactions.map((step) => step.at - BESIDE_MS));
}

function earlier(left: Point, right: Point): number {
  if (left.step && right.step && left.lane === right.lane) {
    return left.step.epoch - right.step.epoch || left.step.turn - right.step.turn;
  }
  return left.at - right.at;
}

/** Messages of one link arrive in the order in which they left, if they arrive. */
function passagesOf(points: readonly Point[], lanes: readonly string[], trace: Trace): Passage[] {
  const passages = points.flatMap((point) => departures(point, lanes));
  for (const arrives of points) {
    if (arrives.loss) drop(arrives.loss, arrives, passages);
    for (const event of arrives.step?.inputs ?? []) {
      if (event.kind === "message") arrive({ source: event.source, body: event.body, arrives }, passages, lanes, trace);
    }
  }
  if (!lanes.includes(CLIENT)) addCounting(passages);
  // ONE5. The only replica is its own coordinator, and what it tells itself is no part of the protocol.
  const isAlone = passages.some(({ body }) => body.kind === "begin" && body.onePhase);
  return isAlone ? passages.filter(({ source, target }) => source !== target) : passages;
}

/** VOTE1. Outside the playground, a counting client has no journal, so its steps follow from what the replicas have received and sent. */
function addCounting(passages: Passage[]): void {
  const sent = passages.filter(({ source }) => source === CLIENT);
  const prepares = sent.filter(({ body }) => body.kind === "prepare" && body.way === "counted");
  const [first] = prepares.toSorted((one, other) => one.leaves.at - other.leaves.at);
  if (first?.body.kind !== "prepare") return;
  const { body, leaves } = first;
  for (const target of body.participants) {
    const taken = prepares.find((one) => one.target === target);
    if (taken) taken.leaves = leaves;
    else passages.push({ body, source: CLIENT, target, leaves });
  }
  const received = passages.filter(({ target }) => target === CLIENT);
  joinVotes(received.filter((one) => one.body.kind === "vote" && body.participants.includes(one.source)));
  for (const passage of sent) {
    const isFirst = passage === sent.find((one) => one.target === passage.target && one.body.kind === "decide");
    passage.leaves = lastArrivalOf(causesOf(passage, received, body.participants, isFirst)) ?? passage.leaves;
  }
}

/** The messages that a counting client must have received before it sent this one. */
function causesOf(
  { body, target }: Passage,
  received: readonly Passage[],
  replicas: readonly string[],
  isFirst: boolean,
): Passage[] {
  const votes = received.filter((one) => one.body.kind === "vote" && replicas.includes(one.source));
  const refusal = votes.filter(isRefusal).slice(0, 1);
  if (body.kind === "ask" && body.gaveUp) return refusal;
  if (body.kind !== "decide" || !replicas.includes(target)) return [];
  if (body.outcome === "committed") return votes;
  // VOTE2. Without a refusal, the client aborts only when the coordinator has logged the abort.
  const cause = refusal.length > 0 ? refusal : received.filter((one) => one.body.kind === "outcome").slice(0, 1);
  // That abort also goes to the replicas that have not voted. A late vote is answered with a second one.
  return refusal.length === 0 && isFirst ? cause : [...cause, ...votes.filter(({ source }) => source === target)];
}

function isRefusal({ body }: Passage): boolean {
  return body.kind === "vote" && body.vote === "no";
}

/** A vote arrives after its flush. Yes votes that arrive close together are one step of the client. */
function joinVotes(votes: readonly Passage[]): void {
  for (const { arrives } of votes) {
    if (arrives) [arrives.at, arrives.lateMs] = [arrives.at + (arrives.lateMs ?? 0), 0];
  }
  const last = lastArrivalOf(votes);
  if (!last || votes.some(isRefusal)) return;
  for (const vote of votes) if (last.at - (vote.arrives?.at ?? 0) <= TOGETHER_MS) vote.arrives = last;
}

function lastArrivalOf(passages: readonly Passage[]): Point | undefined {
  const points = passages.flatMap(({ arrives }) => arrives ?? []);
  return points.sort((one, other) => one.at - other.at).at(-1);
}

function drop({ source, target, kind }: Loss, point: Point, passages: readonly Passage[]): void {
  const lost = passages.findLast((one) => {
    const isOpen = !one.arrives && !one.dropped && one.leaves.at < point.at;
    return isOpen && one.source === source && one.target === target && one.body.kind === kind;
  });
  if (lost) lost.dropped = point;
}

function departures(leaves: Point, lanes: readonly string[]): Passage[] {
  const source = leaves.lane;
  return (leaves.step?.messages ?? []).map(({ target: address, body }) => {
    const target = laneOf(address, lanes);
    // An explored register has turns of its own.
    if (lanes.includes(target)) return { body, source, target, leaves };
    return { body, source, target, leaves, arrives: { ...beside(leaves, BESIDE_MS, target), lateMs: flushOf(leaves) } };
  });
}

/** The messages of a step leave only after its flush. */
export function flushOf({ step }: Point): number {
  return step?.flushedAfterMs ?? 0;
}

function laneOf(address: string, lanes: readonly string[]): string {
  return lanes.includes(address) || address === REGISTER ? address : CLIENT;
}

type Arrival = { source: string; body: Message; arrives: Point };

/** Finds the message that arrives. One that the trace does not have was sent as well: its sender may have died. */
function arrive(arrival: Arrival, passages: Passage[], lanes: readonly string[], trace: Trace): void {
  const { source, body, arrives } = arrival;
  const target = arrives.lane;
  const lane = laneOf(source, lanes);
  const sent = copyOf(arrival, passages, trace);
  if (sent) sent.arrives = arrives;
  else {
    const asked = lane === REGISTER ? claimBefore(arrives, passages) : undefined;
    passages.push({ body, source: lane, target, leaves: asked ?? beside(arrives, -BESIDE_MS, lane), arrives });
  }
}

/** Which of the messages with the same words arrives. */
function copyOf(arrival: Arrival, passages: readonly Passage[], { lives, omitted }: Trace): Passage | undefined {
  const { source, arrives } = arrival;
  const lastDeath = (lane: string) =>
    Math.max(
      ...lives.filter(({ node, state, at }) => node === lane && state !== "up" && at < arrives.at).map(({ at }) => at),
    );
  const [targetDied, sourceDied] = [lastDeath(arrives.lane), lastDeath(source)];
  const copies = passages.filter((passage) => isThis(passage, arrival));
  // Messages sent to a node before it died are lost. After its restart, only repeated ones arrive.
  const open = copies.filter((copy) => !copy.arrives && !copy.dropped && copy.leaves.at > targetDied);
  const sent = open.filter(({ leaves }) => leaves.at <= arrives.at);
  // Where steps are missing, copies cannot be counted off.
  if (omitted !== undefined && copies.some((copy) => copy.arrives)) return sent.at(-1);
  // What a sender repeats after its restart is likelier than what it may never have let go.
  return sent.find(({ leaves }) => leaves.at > sourceDied) ?? open[0];
}

/** Where the register took the claim that it answers here. */
function claimBefore({ lane, at }: Point, passages: readonly Passage[]): Point | undefined {
  const isAsked = ({ body, source, leaves }: Passage) => body.kind === "claim" && source === lane && leaves.at < at;
  return passages.findLast(isAsked)?.arrives;
}

function isThis(passage: Passage, { source, body, arrives }: Arrival): boolean {
  return (
    passage.source === source &&
    passage.target === arrives.lane &&
    passage.body.kind === body.kind &&
    JSON.stringify(passage.body) === JSON.stringify(body)
  );
}

function beside({ at }: Point, byMs: number, lane = CLIENT): Point {
  return { lane, at: at + byMs, row: 0 };
}

/** Sorts points: of those whose causes are placed, the earliest comes next. */
function sorted(points: readonly Point[], passages: readonly Passage[]): Point[] {
  const waiting = new Set([...points].sort(earlier));
  const placed: Point[] = [];
  while (waiting.size > 0) {
    const ready = [...waiting].find((point) => isReady(point, waiting, passages));
    // Clocks and matches may contradict each other; then the clocks decide.
    const [next = ready] = ready ? [ready] : waiting;
    if (!next) break;
    next.row = placed.length;
    placed.push(next);
    waiting.delete(next);
  }
  return placed;
}

function isReady(point: Point, waiting: ReadonlySet<Point>, passages: readonly Passage[]): boolean {
  for (const other of waiting) {
    if (other === point) break;
    if (other.lane === point.lane && !isOutside(point.lane)) return false;
  }
  return passages.every(({ leaves, arrives }) => arrives !== point || leaves === point || !waiting.has(leaves));
}
