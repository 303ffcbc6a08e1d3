/** The state of a transaction at its coordinator, and what that tells clients and participants. */

import { fingerprint } from "../data/hash.js";
import type { Begin, Claim, Decide, Message } from "../message.js";
import {
  type Env,
  type Memory,
  type Outgoing,
  type Output,
  type Stage,
  statusWithout,
  still,
  withClient,
} from "../protocol.js";
import type { CoordinatorRecord } from "../record.js";
import type { Address, Millis, NodeId, Outcome, Position, TransactionStatus, TxnId, Why } from "../transaction.js";

export type CoordinatorState = {
  txn: TxnId;
  memory: Memory;
  /**
   * `asking`: the register, to commit if any has voted yes, and otherwise to rule the transaction out. Without a
   * register, the only replica, which decides. `gathering`: asks all replicas whether they have promised (VOTE3).
   */
  phase: "blank" | "working" | "asking" | "gathering" | Outcome;
  why?: Why | undefined;
  /** Hash of the operations and checks; `UNKNOWN` for a transaction that was settled before it was seen. */
  fingerprint: number;
  attempt: number;
  participants: readonly NodeId[];
  yes: readonly NodeId[];
  /** The largest proposal; 0 when nothing is written. */
  position: Position;
  /** Participants that have not voted yet. */
  silent: readonly NodeId[];
  /** PA10. Whether nobody has asked for more than the votes yet. */
  isHeld: boolean;
  /** Whether no client can have counted votes under this id (VOTE6). */
  isFresh: boolean;
  /** Participants that have not acknowledged a commit. */
  unacked: readonly NodeId[];
  /** Clients that wait for the outcome. */
  clients: readonly Client[];
  /** When it began or was decided, for people. */
  at: Millis;
  alarmAt: Millis | undefined;
};

/** A client, and the number of its question. */
export type Client = { address: Address; request: number };

export type Step = [CoordinatorState, Output];

/** Why a transaction aborts on which only the votes were asked for. */
export const NOT_LET: Why = {
  code: "abandoned",
  detail: "the application did not commit the prepared transaction in time",
};

/** Why a transaction is ruled out that is asked for, and of which nothing is known. */
export const RESTARTED: Why = { code: "abandoned", detail: "the coordinator restarted before it had decided" };

export const NOBODY: readonly never[] = [];
export const UNKNOWN = 0;
export const PRESUMED: Why = {
  code: "abandoned",
  detail: "the coordinator has no record of the transaction, so it is presumed aborted",
};

/** Names every field: a copy that adds one takes thirty times as long as a copy that changes some. */
export function blank(txn: TxnId, memory: Memory): CoordinatorState {
  return {
    txn,
    memory,
    phase: "blank",
    why: undefined,
    fingerprint: UNKNOWN,
    attempt: 0,
    participants: NOBODY,
    yes: NOBODY,
    position: 0,
    silent: NOBODY,
    isHeld: false,
    isFresh: false,
    unacked: NOBODY,
    clients: NOBODY,
    at: 0,
    alarmAt: undefined,
  };
}

/** Copies a state with changes. All have their fields in one order, which keeps V8 fast. */
export function changed(state: CoordinatorState, changes: Partial<CoordinatorState>): CoordinatorState {
  return Object.assign(blank(state.txn, state.memory), state, changes);
}

export function apply(state: CoordinatorState, record: CoordinatorRecord): CoordinatorState {
  const { fingerprint, attempt, position = 0 } = record;
  if (record.kind === "claimed") {
    const { participants, at } = record;
    const asking = { phase: "asking", fingerprint, attempt, position, participants, yes: participants, at } as const;
    return { ...blank(state.txn, "unseen"), ...asking, alarmAt: 0 };
  }
  const { outcome } = record;
  const decided = { ...blank(state.txn, "unseen"), phase: outcome, fingerprint, attempt, position };
  if (record.kind === "ended") return decided;
  const { why, participants, at } = record;
  if (outcome === "aborted") return { ...decided, why };
  return { ...decided, participants, unacked: participants, at, alarmAt: 0 };
}

export function stage(state: CoordinatorState): Stage {
  if (state.phase === "blank") return "blank";
  return isUndecided(state) || state.unacked.length > 0 ? "open" : "finished";
}

export function isUndecided({ phase }: CoordinatorState): boolean {
  return phase === "working" || phase === "asking" || phase === "gathering";
}

/** The state once all replicas are asked for their votes. */
export function begun(state: CoordinatorState, client: Client, begin: Begin, env: Env): CoordinatorState {
  return changed(state, {
    phase: "working",
    fingerprint: fingerprint(begin.operations, begin.checks),
    attempt: env.epoch,
    participants: env.replicas,
    silent: env.replicas,
    isHeld: begin.firstPhase === true,
    isFresh: begin.fresh === true,
    clients: [client],
    at: env.date,
    alarmAt: env.now + begin.deadlineMs,
  });
}

/** Has one more client wait for a transaction. Undefined if it asks for another one under the same id. */
export function joined(state: CoordinatorState, client: Client, begin: Begin): CoordinatorState | undefined {
  const print = fingerprint(begin.operations, begin.checks);
  if (state.fingerprint !== print && state.fingerprint !== UNKNOWN) return undefined;
  return changed(state, { fingerprint: print, clients: withClient(state.clients, client) });
}

/** Whether what stands at a replica was another request under the same id. */
export function isOther(state: CoordinatorState, { fingerprint }: Pick<Decide, "fingerprint">): boolean {
  return fingerprint !== undefined && state.fingerprint !== UNKNOWN && fingerprint !== state.fingerprint;
}

/** VOTE6. Learns which request a replica has kept under this id. Clients that sent another one get the answers. */
export function recall(
  state: CoordinatorState,
  said: Pick<Decide, "fingerprint">,
  { self }: Env,
): [CoordinatorState, Outgoing[]] {
  const { fingerprint = state.fingerprint } = said;
  if (!isOther(state, said)) return [changed(state, { fingerprint }), []];
  const answers = state.clients.map((client) => report(state, client, { code: "id-reused", node: self }));
  return [changed(state, { fingerprint, clients: NOBODY }), answers];
}

/** PA5. The outcome for a participant: what is neither in flight nor recorded is aborted. */
export function answer(state: CoordinatorState, target: Address, attempt: number): Outgoing {
  const { txn, phase, position, why = PRESUMED } = state;
  if (phase === "committed")
    return { target, body: { kind: "decide", txn, attempt: state.attempt, outcome: phase, position } };
  const isPresumed = phase === "blank" && ({ presumed: true } as const);
  return { target, body: { kind: "decide", txn, attempt, outcome: "aborted", why, ...isPresumed } };
}

/**
 * The answer for a client. The same id must get the same answer after a crash, so an outcome leaves only when its
 * record is on disk.
 */
export function report(state: CoordinatorState, { address, request }: Client, refused?: Why): Outgoing {
  const { txn } = state;
  const body: Message = { kind: "outcome", request, txn, standing: statusOf(state), ...(refused && { refused }) };
  return { target: address, body, rests: stage(state) === "finished" };
}

export function statusOf({ phase, memory, position, why = PRESUMED }: CoordinatorState): TransactionStatus {
  if (phase === "committed") return { state: phase, ...(position > 0 && { position }) };
  if (phase === "aborted") return { state: phase, why };
  if (phase === "blank") return statusWithout(memory);
  return { state: "undecided" };
}

/** ONE3, VOTE3. Asks a replica to rule a transaction out. */
export function claimOf({ txn, why, position }: CoordinatorState, { epoch, self }: Env): Claim {
  const about = { txn, attempt: epoch, coordinator: self, role: "coordinator", outcome: "aborted" } as const;
  return { kind: "claim", ...about, ...(why && { why }), ...(position > 0 && { position }) };
}

/** Answers that nobody knows any more how it ended. */
export function forgotten({ txn, clients }: CoordinatorState, why: Why): Step {
  const expired = blank(txn, "expired");
  return still(expired, ...clients.map((client) => report(expired, client, why)));
}

/** Refuses a request. */
export function refused(state: CoordinatorState, client: Client, why: Why, { self }: Env): Outgoing {
  return report(state, client, { ...why, node: self });
}

/** Why a transaction cannot begin: a replica is down. */
export function downOf(env: Env): Why | undefined {
  const down = env.replicas.find((replica) => !env.isUp(replica));
  return down === undefined ? undefined : unavailable(down, `${down} is down`);
}

/** Why a transaction ends at its deadline. */
export function lateIn({ silent }: CoordinatorState): Why {
  const [first] = silent;
  return first === undefined ? NOT_LET : unavailable(first, `${silent.join(", ")} did not vote in time`);
}

export function unavailable(node: NodeId, detail: string): Why {
  return { code: "unavailable", node, detail };
}

/** Adds messages to a step. */
export function also([state, output]: Step, ...messages: Outgoing[]): Step {
  return messages.length === 0 ? [state, output] : [state, { ...output, messages: [...output.messages, ...messages] }];
}
