/** The state of a transaction at a process of three-phase commit, and how records change it. */

import {
  both,
  type Env,
  forcing,
  type Memory,
  type Outgoing,
  type Output,
  SILENCE,
  type Stage,
  say,
  statusWithout,
} from "../protocol.js";
import type { Membership, ParticipantRecord, Precommitted } from "../record.js";
import type {
  Address,
  Incarnation,
  Key,
  Millis,
  NodeId,
  Outcome,
  Position,
  TransactionStatus,
  TxnId,
  Why,
  Write,
} from "../transaction.js";

export type ProcessState = {
  protocol: "3pc";
  txn: TxnId;
  memory: Memory;
  /** A coordinator without data is `working` while the others are `prepared`. */
  phase: "blank" | "working" | "prepared" | "precommitted" | Outcome;
  why?: Why | undefined;
  /** Hash of the operations and checks; `UNKNOWN` for a transaction that was settled before it was seen. */
  fingerprint: number;
  /** The coordinator, and its attempt. */
  coordinator: NodeId;
  attempt: number;
  /** The nodes that vote and hold data. With the coordinator, they are the processes of the transaction. */
  participants: readonly NodeId[];
  /** The up-set: processes that are not known to have failed since the round began. Within a round it only shrinks. */
  group: readonly NodeId[];
  /** Their incarnations. The failure of an earlier one is no news. */
  incarnations: readonly Incarnation[];
  round: number;
  writes: readonly Write[];
  reads: readonly Key[];
  /**
   * The proposal of a prepared process; at its coordinator, the largest so far. Final once the process has
   * pre-committed.
   */
  position: Position;
  /** When it began here, for people. */
  at: Millis;
  duty: Duty;
  /** Clients, and recovered processes, that wait for the outcome. */
  clients: readonly Client[];
  askers: readonly NodeId[];
  alarmAt: Millis | undefined;
};

/** Task of a process, with the nodes that it waits for. */
export type Duty =
  | { is: "nothing" }
  /** Waits for the coordinator, or for the one elected in its place. */
  | { is: "following"; leader: NodeId }
  /** Coordinates, and waits for votes, or for acknowledgements of the pre-commit. */
  | { is: "voting" | "precommitting"; missing: readonly NodeId[] }
  /** Coordinates after an election, and waits for the states of the others. */
  | { is: "polling"; missing: readonly NodeId[]; precommitted: readonly NodeId[] }
  /**
   * Recovers from its failure: asks for the outcome, and takes part in no termination of others. `bond`: since it
   * started, it has agreed to a round with these processes, which have been up since then.
   */
  | { is: "recovering"; reports: readonly Report[]; bond?: readonly NodeId[] }
  /** Begins a new round after its failure, with the last group to fail. */
  | { is: "forming"; missing: readonly NodeId[]; precommitted: readonly NodeId[]; alive: readonly NodeId[] };

/** The up-set and round in the log of a recovering process. */
export type Report = { node: NodeId; group: readonly NodeId[]; round: number };

/** The incarnations in the up-set. */
export function members({ group, incarnations }: ProcessState): Incarnation[] {
  return incarnations.filter(({ node }) => group.includes(node));
}

/** A client, and the number of its question. */
export type Client = { address: Address; request: number };

export type Step = [ProcessState, Output];

const NONE: readonly never[] = [];
export const UNKNOWN = 0;
const PRESUMED: Why = {
  code: "abandoned",
  detail: "no node has a record of the transaction, so it is presumed aborted",
};

export function blank(txn: TxnId, memory: Memory): ProcessState {
  return {
    protocol: "3pc",
    txn,
    memory,
    phase: "blank",
    fingerprint: UNKNOWN,
    coordinator: "",
    attempt: 0,
    participants: NONE,
    group: NONE,
    incarnations: NONE,
    round: 0,
    writes: NONE,
    reads: NONE,
    position: 0,
    at: 0,
    duty: { is: "nothing" },
    clients: NONE,
    askers: NONE,
    alarmAt: undefined,
  };
}

export function stage({ phase }: ProcessState): Stage {
  if (phase === "blank") return "blank";
  return phase === "committed" || phase === "aborted" ? "finished" : "open";
}

/** After a replay, an open transaction has to recover. A live step sets another duty at once. */
export function apply(state: ProcessState, record: ParticipantRecord): ProcessState {
  switch (record.kind) {
    case "prepared": {
      const { writes, reads } = record;
      // Others may have voted before this process, if its own vote had to wait.
      const position = Math.max(state.position, record.position);
      return { ...enter(state, record), phase: "prepared", writes, reads, position };
    }
    case "precommitted": {
      const { position } = record;
      return { ...(state.phase === "prepared" ? state : enter(state, record)), phase: "precommitted", position };
    }
    case "regrouped": {
      const { group, round } = record;
      return { ...state, group, round };
    }
    case "concluded": {
      const { attempt, outcome, position = 0, why, membership } = record;
      const fingerprint = membership?.fingerprint ?? UNKNOWN;
      return { ...blank(state.txn, "unseen"), phase: outcome, attempt, position, why, fingerprint };
    }
  }
}

function enter(state: ProcessState, record: Extract<ParticipantRecord, { participants: NodeId[] }>): ProcessState {
  const { coordinator, attempt, participants, at } = record;
  const { group, fingerprint } = record.membership ?? ({ group: [], fingerprint: UNKNOWN } satisfies Membership);
  const duty: Duty = { is: "recovering", reports: NONE };
  return { ...state, fingerprint, coordinator, attempt, participants, group, at, duty, alarmAt: 0 };
}

export function deadline({ alarmAt }: ProcessState): Millis | undefined {
  return alarmAt;
}

/** Whether it has not failed since the round began. */
export function isOperational({ duty }: ProcessState): boolean {
  return duty.is !== "recovering" && duty.is !== "forming";
}

/** Whether it has agreed to its round since it started, and waits for the round to begin. */
export function isBound({ duty }: ProcessState): boolean {
  return duty.is === "forming" || (duty.is === "recovering" && duty.bond !== undefined);
}

/** The answer for a client. An outcome leaves only when its record is on disk. */
export function report(state: ProcessState, { address, request }: Client, refused?: Why): Outgoing {
  const { txn } = state;
  return {
    target: address,
    body: { kind: "outcome", request, txn, standing: statusOf(state), ...(refused && { refused }) },
    rests: stage(state) === "finished",
  };
}

export function statusOf({ phase, memory, position, why }: ProcessState): TransactionStatus {
  switch (phase) {
    case "committed":
      return { state: "committed", position };
    case "aborted":
      return { state: "aborted", why: why ?? PRESUMED };
    case "blank":
      return statusWithout(memory);
    default:
      return { state: "undecided" };
  }
}

/** 3PC3, 3PC4. Forces the pre-commit, so that the process says the same after a crash, with the same position. */
export function notePrecommit(state: ProcessState, position: Position): Step {
  if (state.phase === "precommitted") return still(state);
  const { txn, coordinator, attempt, participants, at, group, fingerprint, duty } = state;
  const membership = { group: [...group], fingerprint };
  const record: Precommitted = {
    kind: "precommitted",
    txn,
    coordinator,
    attempt,
    participants: [...participants],
    position,
    at,
    membership,
  };
  return [{ ...apply(state, record), duty }, forcing(record)];
}

export function without<Item>(list: readonly Item[], item: Item): readonly Item[] {
  return list.includes(item) ? list.filter((other) => other !== item) : list;
}

export function still(state: ProcessState, ...messages: Outgoing[]): Step {
  return [state, messages.length === 0 ? SILENCE : say(...messages)];
}

/** Joins two steps of the same turn. */
export function andThen([state, first]: Step, next: (state: ProcessState) => Step): Step {
  const [after, second] = next(state);
  if (first === SILENCE) return [after, second];
  if (second === SILENCE) return [after, first];
  return [after, both(first, second)];
}

/** Leaves the decision to another process, which is asked when it takes long. */
export function follow(state: ProcessState, leader: NodeId, env: Env): ProcessState {
  return { ...state, duty: { is: "following", leader }, alarmAt: env.now + env.settings.inquireAfterMs };
}
