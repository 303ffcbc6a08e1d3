/** Transactions in doubt: what a node waits for, what its log proves, and which outcomes no log contradicts. */

import { isChange } from "../membership/view.js";
import { mayHaveForgotten } from "../outcomes/forgotten-ids.js";
import type { AnyParticipant } from "../participation.js";
import { isEnd, type LogRecord } from "../record.js";
import { awaited } from "../three-phase/recovery.js";
import { isOperational, type ProcessState } from "../three-phase/state.js";
import type { Key, Millis, NodeId, Outcome, Position, ProtocolName, TxnId } from "../transaction.js";
import type { Actor } from "../turn.js";
import type { CoordinatorState } from "../two-phase/coordinator-state.js";
import type { ParticipantState } from "../two-phase/participant-state.js";
import type { FreeState } from "./forced.js";

/** An open transaction as this node knows it. */
export type InDoubt = {
  txn: TxnId;
  role: "coordinator" | "participant";
  phase: string;
  /** The nodes it waits for. */
  waitingFor: NodeId[];
  writes: Key[];
  reads: Key[];
  /** When it began here. */
  at: Millis;
  /** When it stops waiting for votes, for a counting client or for the coordinator of a register. Other waits have no timeout. */
  timeoutAt?: Millis;
  /** VOTE1. Until that time it waits for its client, and only then for `waitingFor`. */
  isCounted?: true;
};

/** All transactions of which a node has not seen the end. */
export function inDoubtOf(
  coordinating: readonly CoordinatorState[],
  participating: readonly AnyParticipant[],
  actor: Actor,
): InDoubt[] {
  const leading = coordinating.map((state): InDoubt => {
    const waitingFor = awaitedByCoordinator(state, actor);
    const { txn, phase, at, alarmAt } = state;
    const timeout = phase === "working" && alarmAt !== undefined && { timeoutAt: alarmAt };
    return { txn, role: "coordinator", phase, waitingFor: [...waitingFor], writes: [], reads: [], at, ...timeout };
  });
  const following = participating.flatMap((state): InDoubt[] => {
    if (state.protocol === "forced") return [];
    const writes = [...new Set(state.writes.map(({ key }) => key))];
    const { txn, phase, at } = state;
    const waitingFor = state.protocol === "3pc" ? awaitedBy(state, actor) : [deciderOf(state)];
    return [{ txn, role: "participant", phase, waitingFor, writes, reads: [...state.reads], at, ...timeoutOf(state) }];
  });
  return [...leading, ...following];
}

function timeoutOf(state: FreeState): Pick<InDoubt, "timeoutAt" | "isCounted"> {
  if (state.protocol === "3pc") return state.duty.is === "voting" ? { timeoutAt: state.alarmAt ?? 0 } : {};
  if (state.way === "counted") return { timeoutAt: state.until, isCounted: true };
  return state.way === "register" ? { timeoutAt: state.until } : {};
}

function awaitedByCoordinator({ phase, silent, unacked }: CoordinatorState, { register }: Actor): readonly NodeId[] {
  if (phase === "asking" && register !== undefined) return [register];
  return phase === "committed" || phase === "aborted" ? unacked : silent;
}

/** STORE3. The name of a store is that of its lane in traces. */
function deciderOf({ way, coordinator }: ParticipantState): string {
  return way === "store" ? `store ${coordinator.split("/")[0]}` : coordinator;
}

function awaitedBy(state: ProcessState, { self, nodes }: Actor): NodeId[] {
  const { duty } = state;
  if (duty.is === "following") return [duty.leader];
  if (duty.is === "recovering") return awaited(state, self, nodes);
  return "missing" in duty ? [...duty.missing] : [];
}

/** Evidence about a transaction from the records of a node as a participant, not as its coordinator. */
export type LogEvidence = {
  txn: TxnId;
  /** `unseen`: it has not voted yes. `forgotten`: it may have known how the transaction ended. */
  says: "unseen" | "forgotten" | "working" | "promised" | "precommitted" | Outcome;
  /** Its promise, if it has made one. */
  promise?: Promised;
  /** Only in three-phase commit: it has not failed, so it decides with the others. */
  operational?: true;
  /** The outcome that a person has forced here, as long as the real one is unknown or differs. */
  forced?: Outcome;
};

export type Promised = {
  protocol: ProtocolName;
  attempt: number;
  coordinator: NodeId;
  participants: NodeId[];
  position: Position;
  /** Changes the members of an up-set. */
  isChange?: true;
};

/** A node that takes part. Without `evidence` its log cannot be read at the moment. That of a node that is down is from its disk. */
export type ParticipantEvidence = { node: NodeId; isUp: boolean; evidence?: LogEvidence | undefined };

/** Why an outcome could contradict a log. One without an objection contradicts no log that can be read. */
export type Objections = Partial<Record<Outcome, string>>;

export function evidenceOf(state: AnyParticipant): LogEvidence {
  if (state.protocol !== "forced") return ofFree(state);
  const { free, order, real } = state;
  return { ...ofFree(free), ...(real === undefined && { says: "promised" }), forced: order.outcome };
}

/** What the records of a node that is down say, in either role. */
export function storedEvidenceOf(txn: TxnId, records: readonly LogRecord[]): LogEvidence {
  const own = records.filter((record) => "txn" in record && record.txn === txn);
  const end = own.map((record) => (record.kind === "mismatched" ? record.real : record)).findLast(isEnd);
  const forced = own.find((record) => record.kind === "forced");
  const heuristic = forced && { forced: forced.outcome };
  if (end) return { txn, says: end.outcome, ...heuristic };
  if (own.some(({ kind }) => kind === "precommitted")) return { txn, says: "precommitted", ...heuristic };
  if (own.length > 0) return { txn, says: own[0]?.kind === "claimed" ? "working" : "promised", ...heuristic };
  const mayBeForgotten = records.some((record) => record.kind === "forgotten" && mayHaveForgotten(txn, record.horizon));
  return { txn, says: mayBeForgotten ? "forgotten" : "unseen" };
}

function ofFree(state: FreeState): LogEvidence {
  const { txn, phase, memory } = state;
  switch (phase) {
    case "committed":
    case "aborted":
      return { txn, says: phase };
    case "prepared":
    case "precommitted":
      return { txn, says: phase === "prepared" ? "promised" : phase, ...promiseOf(state) };
    default:
      if (state.protocol === "3pc" && phase === "working") return { txn, says: phase, operational: true };
      return { txn, says: memory === "unseen" ? "unseen" : "forgotten" };
  }
}

function promiseOf(state: FreeState): Pick<LogEvidence, "promise" | "operational"> {
  const { protocol, attempt, coordinator, participants, position, writes } = state;
  const promise: Promised = { protocol, attempt, coordinator, participants: [...participants], position };
  if (isChange(writes)) promise.isChange = true;
  return { promise, ...(state.protocol === "3pc" && isOperational(state) && { operational: true }) };
}

/** HEU1, as far as it takes more than one log. The first objection to each outcome. */
export function objectionsTo(participants: readonly ParticipantEvidence[]): Objections {
  const promise = promiseIn(participants);
  if (!promise) return both("the transaction is not in doubt at any running node");
  if (promise.isChange) return both("the transaction changes the cluster's membership");
  const { protocol, coordinator } = promise;
  const decider = participants.find(({ node, isUp }) => isUp && protocol === "2pc" && node === coordinator);
  if (decider) return both(`coordinator ${coordinator} is up and decides the transaction itself`);
  const objections = participants.map((one) => (one.isUp ? objectionOf(one) : objectionOnDisk(one, promise)));
  const forced = participants.find(({ evidence }) => evidence?.forced !== undefined);
  const other = forced?.evidence?.forced === "committed" ? "aborted" : "committed";
  const contradiction = forced && {
    [other]: `${forced.node} has already ${forced.evidence?.forced} by a heuristic decision`,
  };
  return Object.assign({}, contradiction, ...objections.reverse());
}

/** A node that is down reports nothing to the others, so an operator may force the outcome that its log has. */
function objectionOnDisk({ node, evidence }: ParticipantEvidence, { participants }: Promised): Objections {
  if (evidence?.says === "committed") return { aborted: `the log of ${node} shows that the transaction committed` };
  if (evidence?.says === "aborted") return { committed: `the log of ${node} shows that the transaction was aborted` };
  const hasNotVoted = evidence?.says === "unseen" && participants.includes(node);
  return hasNotVoted ? { committed: `the log of ${node} shows that it has not voted yes` } : {};
}

function objectionOf({ node, evidence }: ParticipantEvidence): Objections {
  if (!evidence) return both(`${node} is up but not responding, so its log cannot be checked`);
  if (evidence.operational) return both(`${node} has not failed, and will decide the transaction with the other nodes`);
  switch (evidence.says) {
    case "committed":
    case "aborted":
      return both(`${node} knows that the transaction ${evidence.says === "committed" ? "committed" : "was aborted"}`);
    case "forgotten":
      return both(`${node} may have known the outcome, but no longer has a record of it`);
    case "unseen":
      return { committed: `${node} has not voted yes` };
    default:
      return {};
  }
}

function both(why: string): Objections {
  return { committed: why, aborted: why };
}

/** The promise that waits, with the largest position that was proposed (POS2). */
export function promiseIn(participants: readonly ParticipantEvidence[]): Promised | undefined {
  const promises = participants.flatMap(({ evidence }) => evidence?.promise ?? []);
  const [first] = promises;
  return first && { ...first, position: Math.max(...promises.map(({ position }) => position)) };
}
