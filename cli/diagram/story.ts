/** Tells the end of a transaction and its reason in one sentence, and what nodes learned from each other. */

import { isDiscard, isEnd } from "../../actors/record.js";
import type { Why as CoreWhy, Outcome } from "../../actors/transaction.js";
import { REGISTER } from "../../actors/two-phase/variants/register.js";
import { reasonText, type Why } from "../../runtime/api/errors.js";
import { contradicted, heuristicsOf, heuristicsText } from "../../runtime/cluster/tracing/trace-heuristics.js";
import { isTurnedAway, shownWhy } from "../../runtime/encoding/user-keys.js";
import { type Cast, castOf, isCommittedByClient, stillPrepared } from "./account.js";
import { CLIENT, type Order, type Passage } from "./causality.js";
import { spanText } from "./spans.js";
import { beliefText, cutsIn, cutText, suspicionsOf } from "./suspicions.js";
import type { Wait } from "./waiting.js";

export type End = {
  outcome: Outcome | "undecided";
  sentence: string;
  why?: Why;
  /** The transaction that held the keys of this one. */
  winner?: string;
  /** Whether nodes that promised to commit cannot know the outcome, because their coordinator is down. */
  blocked: boolean;
  /** Whether some have committed and others aborted, which must never be. */
  isSplit: boolean;
  /** Set if an operator has made a heuristic decision. It is a `mismatch` if the real outcome differs. */
  heuristic?: "decision" | "mismatch";
  /** Sentences about what nodes told each other without their coordinator. */
  learned: string[];
};

export function endOf(order: Order, blocked: readonly Wait[]): End {
  const cast = castOf(order);
  const { outcome, why } = outcomeIn(order);
  const shown = why && shownWhy(why);
  const waits = waitsFor(order, cast);
  const isBlocked = waits !== undefined && blocked.some(({ ends }) => ends === undefined);
  const suspicions = suspicionsOf(order);
  const split = splitIn(order);
  const forced = heuristicsOf(order.trace.steps);
  const isMismatch = contradicted(forced, outcome) !== undefined;
  const story = (): string => {
    const usual = waits ? waitingFor(waits, isBlocked) : sentenceOf(outcome, shown, cast, order);
    if (forced.length === 0) return usual + (waits ? "" : waited(blocked));
    const hasMore = waits !== undefined || (outcome !== "undecided" && !isMismatch);
    return heuristicsText(forced, outcome) + (hasMore ? ` ${usual}` : "");
  };
  return {
    outcome,
    isSplit: split !== undefined,
    ...(forced.length > 0 && { heuristic: isMismatch ? "mismatch" : "decision" }),
    sentence: split ?? story(),
    blocked: isBlocked,
    learned: [...cutsIn(suspicions).map(cutText), ...suspicions.map(beliefText), ...learnedIn(order, cast)],
    ...(shown && { why: shown }),
    ...(shown?.winner !== undefined && { winner: shown.winner }),
  };
}

/** Compares the last outcome of each node. A promise after it belongs to another attempt. */
function splitIn({ trace }: Order): string | undefined {
  const last = new Map<string, Outcome | undefined>();
  for (const { node, records } of trace.steps) {
    for (const { record } of records) {
      if (isDiscard(record)) continue;
      if (record.kind === "prepared") last.set(node, undefined);
      if (record.kind === "concluded" || record.kind === "decided") last.set(node, record.outcome);
    }
  }
  const [committed = [], aborted = []] = (["committed", "aborted"] as const).map((outcome) => {
    return [...last].flatMap(([node, own]) => (own === outcome ? [node] : []));
  });
  if (committed.length === 0 || aborted.length === 0) return undefined;
  return `Split: ${listed(committed)} committed, and ${listed(aborted)} aborted.`;
}

function outcomeIn({ trace, passages }: Order): { outcome: End["outcome"]; why?: CoreWhy | undefined } {
  const records = trace.steps.flatMap(({ records }) => records.map(({ record }) => record));
  const ends = records.filter(isEnd).filter((end) => !isDiscard(end));
  const told = passages.flatMap(({ body }) => (body.kind === "outcome" ? [body] : []));
  const decides = passages.flatMap(({ body }) => (body.kind === "decide" ? [body] : []));
  const said = told.flatMap(({ standing }) => {
    return standing.state === "committed" || standing.state === "aborted" ? [standing.state] : [];
  });
  const refusals = told.flatMap(
    ({ standing, refused }) => refused ?? (standing.state === "aborted" ? standing.why : []),
  );
  const reasons = [...refusals, ...ends.flatMap((end) => ("why" in end && end.why ? [end.why] : []))];
  const outcome = ends[0]?.outcome ?? decides[0]?.outcome ?? said[0] ?? (isRefused(passages) ? "aborted" : "undecided");
  return { outcome, ...(outcome !== "committed" && { why: reasons[0] ?? decides[0]?.why }) };
}

/** Whether its last request was turned away. One that is sent again may still commit. */
function isRefused(passages: readonly Passage[]): boolean {
  const last = passages.findLast(({ body }) => body.kind === "begin" || body.kind === "prepare");
  return passages.some(({ body, leaves }) => leaves === last?.arrives && isTurnedAway(body));
}

function sentenceOf(outcome: End["outcome"], why: Why | undefined, cast: Cast, order: Order): string {
  if (outcome === "committed") return committed(cast, order);
  const how = isRefused(order.passages) ? "Refused before it began" : "Aborted";
  if (outcome === "aborted") return `${how}: ${why ? reasonText(why) : "the reason is no longer known"}.`;
  return undecided(order, cast);
}

function committed(cast: Cast, order: Order): string {
  const { yes, participants, coordinator = "the coordinator", readers, way } = cast;
  const { trace, points } = order;
  if (trace.source === "logs")
    return `Committed: the commit is in the logs of ${listed(trace.steps.map(({ node }) => node))}.`;
  if (participants.length === 0) return "Committed.";
  if (way === "counted" && isCommittedByClient(order)) {
    return `Committed: ${listed(participants)} voted yes to the client. The commit point was the flush of the last prepare record.`;
  }
  if (way === "alone") return `Committed: with one replica, ${listed(participants)} decided alone (one-phase commit).`;
  const read = readers > 0 ? ` (${readers} voted read-only)` : "";
  if (yes.length === 0) return `Committed: all participants voted read-only, so ${coordinator} had nothing to log.`;
  if (order.passages.some(({ source, body }) => source === REGISTER && body.kind === "decide")) {
    return `Committed: ${listed(yes)} voted yes${read}, and ${coordinator} recorded the commit in the external decision log (register).`;
  }
  const decider =
    points.find(({ step }) => step?.records.some(({ record }) => "outcome" in record))?.lane ?? coordinator;
  const isOther = decider !== coordinator;
  return `Committed: ${listed(yes)} voted yes${read}, so ${decider}${isOther ? ", the new coordinator," : ""} decided to commit.`;
}

function undecided(order: Order, { coordinator = CLIENT, participants }: Cast): string {
  const isDown = (node: string) => (order.trace.lives.findLast((life) => life.node === node)?.state ?? "up") !== "up";
  if ([coordinator, ...participants].every(isDown)) {
    return "Outcome unknown: every node is down. The transaction waits until the nodes restart and read their logs.";
  }
  const promised = stillPrepared(order.trace.steps);
  if (promised.length === 0 && order.passages.some(({ body }) => isTurnedAway(body)))
    return `Not begun: ${coordinator} refused the request, and no participant is prepared.`;
  if (promised.length === 0) return "In progress: no participant is prepared yet.";
  return `In doubt: ${prepared(promised)} and waiting for the decision.`;
}

function prepared(nodes: readonly string[]): string {
  return `${listed(nodes)} ${nodes.length === 1 ? "is" : "are"} prepared`;
}

/** Tells of a block that is over. */
function waited(waits: readonly Wait[]): string {
  const over = waits.flatMap(({ lane, begins, ends }) => (ends?.step ? [{ lane, ms: ends.at - begins.at }] : []));
  if (over.length === 0) return "";
  const lanes = new Set(over.map(({ lane }) => lane));
  const span = spanText(Math.max(...over.map(({ ms }) => ms)));
  return ` ${listed([...lanes])} ${lanes.size === 1 ? "was" : "were"} blocked for ${span}, until ${waits[0]?.missing} was back.`;
}

/** `isSilent`: it may run, and be cut off. `logged` is the outcome in its own log. */
type Waiting = { nodes: string[]; missing: string; isSilent: boolean; logged: Outcome | undefined };

/** Finds nodes that have promised and wait for a coordinator that is down. */
function waitsFor(order: Order, { coordinator, way }: Cast): Waiting | undefined {
  const last = new Map(order.points.flatMap(({ lane, life }) => (life ? [[lane, life.state] as const] : [])));
  const isDown = (node: string) => last.has(node) && last.get(node) !== "up";
  if (coordinator === undefined || way === "counted" || !isDown(coordinator)) return undefined;
  const nodes = stillPrepared(order.trace.steps).filter((node) => !isDown(node));
  if (nodes.length === 0) return undefined;
  const own = order.trace.steps.flatMap(({ node, records }) => (node === coordinator ? records : []));
  const logged = own
    .map(({ record }) => record)
    .filter(isEnd)
    .find((end) => !isDiscard(end))?.outcome;
  return { nodes, missing: coordinator, isSilent: last.get(coordinator) === "silent", logged };
}

function waitingFor({ nodes, missing, isSilent, logged }: Waiting, isBlocked: boolean): string {
  const wait = `${prepared(nodes)} and cannot learn the decision, because coordinator ${missing} is ${isSilent ? "unreachable" : "down"}`;
  const known = logged === undefined ? "" : ` (its log says: ${logged})`;
  return isBlocked
    ? `Blocked: ${wait}${known}. ${nodes.length === 1 ? "Its" : "Their"} keys stay locked until ${missing} is back.`
    : `In doubt: ${wait}${known}. The survivors will elect a new coordinator.`;
}

/** Questions and vain answers are told for all nodes together: each asks each. */
function learnedIn({ passages }: Order, { coordinator, way }: Cast): string[] {
  const taken = passages.filter(({ source, target, arrives }) => arrives && source !== CLIENT && target !== CLIENT);
  const ofPeers = way === "alone" ? [] : taken.filter(({ source }) => source !== coordinator);
  const questions = taken.filter(({ body }) => body.kind === "inquire" || body.kind === "consult");
  const askers = listed(questions.map(({ source }) => source));
  const unsure = listed(ofPeers.flatMap(({ body, source }) => (body.kind === "undecided" ? [source] : [])));
  const news = ofPeers.flatMap(({ body, source, target, arrives }) => {
    if (body.kind === "state-request") return [`${source} took over as coordinator and asked ${target} for its state.`];
    const isNews = arrives?.step?.records.some(({ record }) => "outcome" in record);
    return body.kind === "decide" && isNews
      ? [`${target} learned from ${source} that the transaction ${body.outcome}.`]
      : [];
  });
  return [
    ...(askers ? [`${askers} asked for the outcome.`] : []),
    ...(unsure ? [`${unsure} did not know the outcome either.`] : []),
    ...new Set(news),
  ];
}

function listed(names: readonly string[]): string {
  const all = [...new Set(names)].sort();
  return all.length < 2 ? all.join("") : `${all.slice(0, -1).join(", ")} and ${all.at(-1)}`;
}
