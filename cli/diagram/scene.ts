/** The state of every node after a frame of a film: whether it is up, its phase, its locks and its write-ahead log. */

import type { Message } from "../../actors/message.js";
import type { Key } from "../../runtime/api/operations.js";
import { isTurnedAway } from "../../runtime/encoding/user-keys.js";
import { type PhaseName, phaseAfter } from "./bars.js";
import { CLIENT } from "./causality.js";
import type { Mark } from "./diagram.js";
import { type Film, type Flight, isTaken } from "./film.js";
import type { RowNumber } from "./rows.js";
import { spanText } from "./spans.js";
import type { Pair } from "./stage.js";
import { cutsIn } from "./suspicions.js";
import { DECISIONS, type Role, roleOf } from "./terms.js";

export type Member = {
  lane: string;
  role: Role | "new coordinator";
  /** A `blocked` participant is in doubt, and no running node can resolve that. A `silent` node is unreachable. */
  state: "up" | "starting" | "silent" | "down" | "blocked";
  phase: PhaseName | undefined;
  /** The keys that the node has locked. */
  locked: readonly string[];
  /** The locks of other transactions, such as `seat: locked by Ann`. */
  otherLocks: readonly string[];
  /** The node's log. The last `fresh` records were written in this frame. */
  log: readonly Mark[];
  fresh: number;
  /** The node's state in a few words. */
  says: string;
  /** What the node waits for, and when it times out. */
  wait?: string | undefined;
  stored?: Stored | undefined;
};

/** A key with its committed value at one replica. */
export type Stored = { key: Key; text: string };

/** `number` is how many moments are over. */
export type Scene = {
  number: number;
  atMs: number;
  members: readonly Member[];
  underWay: readonly Flight[];
  cuts: readonly Pair[];
};

/** A film up to a frame, whose last row is `row`. */
type Past = { film: Film; number: number; row: RowNumber };

type Facts = Omit<Member, "says">;

export function sceneAt(film: Film, number: number): Scene {
  const { diagram, moments, flights } = film;
  const row = moments[Math.min(number, moments.length) - 1]?.last ?? -1;
  const past = { film, number, row };
  const nodes = diagram.lanes.map(({ id }) => factsOf(id, past));
  const members = nodes.map((node): Member => {
    if (node.role === "client" && node.state === "up")
      return { ...clientAt(node, past), wait: votesAwaited(node.lane, past) };
    const facts: Facts = isBlocked(node, nodes, past) ? { ...node, state: "blocked" } : node;
    return { ...facts, says: stateText(facts, past), wait: waitText(facts, past) };
  });
  const underWay = flights.filter(({ leaves, arrives }) => leaves <= number && number < arrives);
  const cuts = cutsIn(diagram.suspicions)
    .filter(({ turn }) => turn <= (diagram.turns[row]?.number ?? -1))
    .map(({ lane, suspect }): Pair => [lane, suspect]);
  return { number, atMs: diagram.times[row] ?? 0, members, underWay, cuts };
}

const UNAVAILABLE: Readonly<Record<string, Member["state"]>> = {
  starting: "starting",
  "catching-up": "starting",
  silent: "silent",
};

function factsOf(lane: string, past: Past): Facts {
  const { film, number, row } = past;
  const { diagram, moments } = film;
  const life = diagram.breaks.findLast((one) => one.lane === lane && one.row <= row);
  const log = logOf(lane, past);
  const last = log.findLast(({ record }) => ["prepared", "concluded", "forced"].includes(record.kind));
  const locks = diagram.locks.find((one) => one.lane === lane && one.begins === last?.row);
  const role = roleOf(lane, diagram);
  const isElected = role === "participant" && sentBy(lane, past).some(({ kind }) => kind === "state-request");
  return {
    lane,
    role: isElected ? "new coordinator" : role,
    state: life && !life.up ? (UNAVAILABLE[life.state] ?? "down") : "up",
    phase: phaseOf(lane, log, past),
    locked: locks?.keys ?? [],
    otherLocks: (diagram.trace.otherLocks ?? []).flatMap(({ node, key, txn }) =>
      node === lane ? `${key}: locked by ${txn}` : [],
    ),
    log,
    fresh: log.filter((one) => one.row >= (moments[number - 1]?.first ?? Number.POSITIVE_INFINITY)).length,
  };
}

/** Leaves out a record that a crash took back. The proof is that the node wrote the record again after the crash. */
function logOf(lane: string, past: Past): Mark[] {
  const own = past.film.diagram.marks.filter((mark) => mark.lane === lane);
  const crash = lastCrashOf(lane, past);
  const isLost = ({ row, record: { kind } }: Mark) =>
    row < crash && kind !== "regrouped" && own.some((later) => later.row > crash && later.record.kind === kind);
  return own.filter((mark) => mark.row <= past.row && !isLost(mark));
}

function lastCrashOf(lane: string, { film, row }: Past): RowNumber {
  const { breaks } = film.diagram;
  return breaks.findLast((one) => one.lane === lane && one.row <= row && !one.up && one.state !== "silent")?.row ?? -1;
}

function phaseOf(lane: string, log: readonly Mark[], past: Past): PhaseName | undefined {
  const logged = log.map(({ record }) => phaseAfter(record)).findLast((phase) => phase !== undefined);
  if (logged) return logged;
  const [vote, received] = [voteOf(lane, past), receivedBy(lane, past)];
  if (vote === "no") return "aborted";
  // The log of a database is not in the trace, so its messages must show its phase.
  if (vote === "yes") return received.findLast((body) => body.kind === "decide")?.outcome ?? "prepared";
  const { flights, diagram } = past.film;
  const crashedIn = diagram.turns[lastCrashOf(lane, past)]?.number ?? -1;
  const isWorking = flights.some(({ arrow: { body, target, arrives = -1 }, arrives: frame }) => {
    const isRequest = body.kind === "begin" || body.kind === "prepare";
    return isRequest && target === lane && frame <= past.number && arrives > crashedIn;
  });
  return isWorking ? "working" : undefined;
}

/** A participant is not blocked while another running participant knows the outcome or can still abort. */
function isBlocked({ lane, state, phase }: Facts, nodes: readonly Facts[], { film, row }: Past): boolean {
  const wait = film.diagram.waits.find((one) => one.lane === lane && one.begins <= row);
  if (!wait || state !== "up" || !isInDoubt(phase)) return false;
  const isSeen = (id: string) => !film.diagram.lanes.some((one) => one.id === id && one.isUnseen);
  const running = nodes.filter((node) => node.state === "up" && node.role !== "client");
  return running.every((node) => node.lane !== wait.missing && (isInDoubt(node.phase) || !isSeen(node.lane)));
}

export function isInDoubt(phase: PhaseName | undefined): boolean {
  return phase === "prepared" || phase === "precommitted";
}

export const STATES: Readonly<Partial<Record<Member["state"], string>>> = {
  down: "down",
  starting: "reading its log",
  silent: "unreachable",
  blocked: "in doubt: blocked",
};

const PHASES: Readonly<Record<PhaseName, string>> = {
  working: "has not voted yet",
  prepared: "prepared: in doubt",
  precommitted: "pre-committed",
  committed: "committed",
  aborted: "aborted",
  ended: "committed: finished",
};

function stateText(facts: Facts, past: Past): string {
  const { lane, role, state, phase, log } = facts;
  const unavailable = STATES[state];
  if (unavailable) return unavailable;
  if (role === "decision log") {
    const decision = sentBy(lane, past).find((body) => body.kind === "decide");
    return decision ? `decision: ${DECISIONS[decision.outcome]}` : "no decision yet";
  }
  if (past.film.diagram.lanes.some(({ id, isUnseen }) => id === lane && isUnseen)) return "not traced here";
  const latest = log.at(-1)?.record;
  if (latest?.kind === "mismatched") return "heuristic mismatch";
  if (latest?.kind === "forced") return `heuristic ${DECISIONS[latest.outcome]}`;
  if (phase === undefined && sentBy(lane, past).some(({ kind }) => kind === "claim")) return "waiting for votes";
  if (phase === undefined && facts.otherLocks.length > 0) return PHASES.working;
  if (phase === undefined) return lastCrashOf(lane, past) < 0 ? "idle" : "has no record of it";
  return role === "coordinator" ? coordinatorText(lane, phase, past) : participantText(lane, phase, past);
}

function participantText(lane: string, phase: PhaseName, past: Past): string {
  const vote = voteOf(lane, past);
  if (vote === "no" && phase === "aborted") return "voted no: aborted";
  return vote === "read" ? "voted read-only" : PHASES[phase];
}

function coordinatorText(lane: string, phase: PhaseName, past: Past): string {
  if (phase !== "working") return PHASES[phase];
  const sent = sentBy(lane, past);
  const last = sent.findLast((body) => body.kind === "prepare" || isTurnedAway(body));
  if (last?.kind !== "prepare") return last ? "refused it" : "has not sent PREPARE";
  const votes = votersOf(lane, past).size;
  return votes === 0 ? "waiting for votes" : `has ${votes} of ${past.film.diagram.participants.length} votes`;
}

function votersOf(lane: string, { film, number }: Past): Set<string> {
  const votes = film.flights.filter(({ arrow, arrives }) => {
    return arrow.body.kind === "vote" && arrow.target === lane && isTaken(arrow) && arrives <= number;
  });
  return new Set(votes.map(({ arrow }) => arrow.source));
}

function waitText({ lane, role, state, phase }: Facts, past: Past): string | undefined {
  if (state !== "up" && state !== "blocked") return undefined;
  if (role === "coordinator" && phase === "working") return votesAwaited(lane, past);
  return role === "participant" && isInDoubt(phase) ? "waits for the decision" : undefined;
}

/** Undefined unless this lane has asked for votes, and neither has them all nor has given up. */
function votesAwaited(lane: string, past: Past): string | undefined {
  const sent = sentBy(lane, past);
  const request = sent.find((body) => body.kind === "prepare");
  if (!request || sent.some(({ kind }) => kind === "decide" || kind === "ask")) return undefined;
  const voters = votersOf(lane, past);
  const missing = request.participants.filter((node) => node !== lane && !voters.has(node));
  return missing.length > 0 ? awaitedText(missing, `times out after ${spanText(request.deadlineMs)}`) : undefined;
}

export function awaitedText(names: readonly string[], timeout: string): string {
  const named = names.map((name) => (name === CLIENT ? "the client" : name));
  return `waits for ${names.length > 3 ? `${names.length} nodes` : named.join(", ")}; ${timeout.replace(/(?<=\d) /g, "\u00a0")}`;
}

/** The client knows its last reply. Without a reply it waits until its deadline. */
function clientAt(client: Facts, past: Past): Member {
  const { diagram } = past.film;
  const reply = receivedBy(client.lane, past).findLast((body) => body.kind === "outcome");
  if (reply && isTurnedAway(reply)) return { ...client, phase: "aborted", says: "refused" };
  const state = reply?.standing.state;
  if (state === "committed" || state === "aborted") return { ...client, phase: state, says: state };
  if (diagram.costs.way === "counted") return countingClientAt(client, past);
  const request = diagram.arrows.findLast((arrow) => arrow.body.kind === "begin" && arrow.row <= past.row);
  // An explored request has no deadline, and a client's deadline does not expire during stepping.
  const deadlineMs = !diagram.trace.stepped && request?.body.kind === "begin" && request.body.deadlineMs;
  const isLate = (diagram.times[past.row] ?? 0) > (request?.sentAt ?? 0) + (deadlineMs || Number.POSITIVE_INFINITY);
  return { ...client, phase: undefined, says: reply || isLate ? "outcome unknown" : "waiting for a reply" };
}

/** VOTE1, VOTE2. It reports a commit after the last yes, and an abort once the coordinator has logged it. */
function countingClientAt(client: Facts, past: Past): Member {
  const sent = sentBy(client.lane, past);
  const decision = sent.find((body) => body.kind === "decide");
  if (decision) return { ...client, phase: decision.outcome, says: decision.outcome };
  const says = sent.some(({ kind }) => kind === "ask") ? "has given up" : coordinatorText(client.lane, "working", past);
  return { ...client, phase: undefined, says };
}

function voteOf(lane: string, past: Past): "yes" | "no" | "read" | undefined {
  return sentBy(lane, past).find((body) => body.kind === "vote")?.vote;
}

function sentBy(lane: string, { film, number }: Past): Message[] {
  return film.flights.flatMap(({ arrow, leaves }) => (arrow.source === lane && leaves <= number ? [arrow.body] : []));
}

function receivedBy(lane: string, { film, number }: Past): Message[] {
  return film.flights.flatMap(({ arrow, arrives }) => {
    return arrow.target === lane && arrives <= number && isTaken(arrow) ? [arrow.body] : [];
  });
}
