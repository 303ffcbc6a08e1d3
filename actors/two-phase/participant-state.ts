/** The state of a transaction at a participant, and what that tells its coordinator and its peers. */

import type { Decide, Inquire, Prepare, VoteReport } from "../message.js";
import { decisionFrom, type Env, type Memory, type Outgoing, type Output, type Stage } from "../protocol.js";
import { type Append, type Concluded, type Prepared, partsIn, wayOf } from "../record.js";
import {
  type Address,
  effectsAt,
  type Millis,
  type Outcome,
  type TxnId,
  versionsIn,
  type Way,
  type Why,
} from "../transaction.js";
import { type Ballot, readLocksOf } from "../vote.js";
import { COUNTED } from "./variants/vote-count.js";

/** `position`: the proposal while it is prepared, the final one once it is committed. `at`: for people. */
export type ParticipantState = Pick<
  Prepared,
  "txn" | "coordinator" | "attempt" | "participants" | "writes" | "reads" | "position" | "at"
> & {
  protocol: "2pc";
  memory: Memory;
  phase: "working" | "prepared" | Outcome;
  way: Way;
  why?: Why | undefined;
  /** CT5. Until when it leaves the decision to its coordinator. Kept over a restart only with a register. */
  until: Millis;
  /** Hash of the operations and checks. Only if it has decided alone, or a client has asked for its vote. */
  fingerprint?: number | undefined;
  /** JOINT3. With the same hash of each, unless it was restarted since. */
  parts: readonly EndedPart[];
  inquireAt: Millis | undefined;
};

type EndedPart = Pick<Concluded, "txn" | "fingerprint">;

export type Step = [ParticipantState, Output];

/** What a promise keeps of the way in which it was asked for. */
export type Kept = Pick<Prepared, "coordinator" | "way" | "fingerprint" | "until">;

export const REPEATED: Why = { code: "repeated", detail: "this transaction id was already used by an earlier attempt" };
export const GIVEN_UP: Why = {
  code: "abandoned",
  detail: "a participant was asked for the outcome before it had voted, so it aborted",
};
const NONE: never[] = [];

/** Names every field, as that of a coordinator does. */
export function blank(txn: TxnId, memory: Memory): ParticipantState {
  return {
    protocol: "2pc",
    txn,
    memory,
    phase: "working",
    way: "led",
    why: undefined,
    coordinator: "",
    attempt: 0,
    participants: NONE,
    writes: NONE,
    reads: NONE,
    position: 0,
    at: 0,
    until: 0,
    fingerprint: undefined,
    parts: NONE,
    inquireAt: undefined,
  };
}

export function stage({ phase }: ParticipantState): Stage {
  if (phase === "working") return "blank";
  return phase === "prepared" ? "open" : "finished";
}

export function apply(state: ParticipantState, record: Prepared | Concluded): ParticipantState {
  const after = blank(state.txn, record.kind === "prepared" ? state.memory : "unseen");
  after.way = wayOf(record);
  after.attempt = record.attempt;
  after.position = record.position ?? 0;
  after.fingerprint = record.fingerprint;
  if (record.kind === "prepared") {
    after.phase = "prepared";
    after.coordinator = record.coordinator;
    after.participants = record.participants;
    after.writes = record.writes;
    after.parts = partsIn(record).map((part) => ({ txn: part }));
    after.reads = record.reads;
    after.at = record.at;
    after.until = record.until ?? 0;
    after.inquireAt = 0;
  } else {
    after.phase = record.outcome;
    after.coordinator = state.coordinator;
    after.why = record.why;
  }
  return after;
}

/** PA6. The state after a promise, and the record of it. */
export function promised(
  state: ParticipantState,
  prepare: Prepare,
  ballot: Exclude<Ballot, { why: Why }>,
  kept: Kept,
  env: Env,
): [ParticipantState, Prepared] {
  const { txn, attempt, participants } = prepare;
  const about = { txn, attempt, participants, writes: ballot.writes, ...readLocksOf(ballot) };
  const position = env.propose(versionsIn(ballot.writes).length);
  const record: Prepared = { kind: "prepared", ...about, position, at: env.date, ...kept };
  if (prepare.fingerprint !== undefined) [record.fingerprint, record.way] = [prepare.fingerprint, wayOf(record)];
  const prepared = apply(state, record);
  if (prepare.parts) prepared.parts = prepare.parts.map(({ txn: part, fingerprint }) => ({ txn: part, fingerprint }));
  prepared.until = untilOf(prepare, env);
  // A client takes its time, and a coordinator knows nothing of it.
  prepared.inquireAt = attempt === COUNTED ? prepared.until : env.now + env.settings.inquireAfterMs;
  return [prepared, record];
}

/** CT5. Until when the coordinator of this request has time. */
export function untilOf({ deadlineMs }: Prepare, { now, settings }: Env): Millis {
  return now + deadlineMs + settings.inquireAfterMs;
}

/** CT5. Whether the coordinator may still gather votes: it runs, and the deadline has not passed. */
export function hasTime({ attempt, coordinator, until }: ParticipantState, env: Env): boolean {
  return env.now < until && !env.hasFailed({ node: coordinator, epoch: attempt });
}

/** PA8, PA9. Carries a decision out. `counting`: who waits for the acknowledgement of a commit. */
export function concluded(state: ParticipantState, { outcome, position, why }: Decide, counting?: Address): Step {
  const { txn, attempt, way, fingerprint, parts } = state;
  const committed = outcome === "committed" && position !== undefined;
  const record: Concluded = { kind: "concluded", txn, attempt, outcome };
  if (committed) record.position = position;
  if (why) record.why = why;
  if (fingerprint !== undefined) record.fingerprint = fingerprint;
  // A fingerprint without a way marks the old records of a replica that has decided alone.
  if (way !== "led" || fingerprint !== undefined) record.way = way;
  const own = { record, forced: committed };
  return [
    apply(state, record),
    {
      records: committed && parts.length > 0 ? [...endsOf(parts, record), own] : [own],
      writes: committed ? effectsAt(position, state.writes) : [],
      messages: committed && counting !== undefined ? [ack(counting, txn)] : [],
      isLazy: true,
    },
  ];
}

/** JOINT3. The records of the parts, by which their ids are known. */
function endsOf(parts: ParticipantState["parts"], whole: Concluded): Append[] {
  const { kind, attempt, outcome, position = 0, way } = whole;
  return parts.map(({ txn, fingerprint }, place) => {
    const record: Concluded = { kind, txn, attempt, outcome, position: position - parts.length + place };
    if (fingerprint !== undefined) Object.assign(record, { fingerprint, way });
    return { record, forced: true };
  });
}

/**
 * CT2. Aborts a transaction on which this node has not voted. Forced, since a later yes vote would make the answer
 * wrong.
 */
export function givenUp(state: ParticipantState, source: Address, attempt: number): Step {
  const record: Concluded = { kind: "concluded", txn: state.txn, attempt, outcome: "aborted", why: GIVEN_UP };
  const aborted = apply(state, record);
  return [aborted, { records: [{ record, forced: true }], writes: [], messages: [tell(aborted, source, "aborted")] }];
}

/** Asks the coordinator or a peer how it ended. */
export function inquiry(
  { txn, attempt }: Asked,
  target: Address,
  about: Omit<Inquire, "kind" | keyof Asked>,
): Outgoing {
  return { target, body: { kind: "inquire", txn, attempt, ...about } };
}

export function tell(state: ParticipantState, target: Address, outcome: Outcome): Outgoing {
  return { target, body: decisionFrom({ ...state, outcome }), shows: true };
}

type Asked = Pick<Prepare, "txn" | "attempt">;

type Ballots = Pick<VoteReport, "position" | "why" | "fingerprint" | "unfit">;

export function vote(
  target: Address,
  { txn, attempt }: Asked,
  choice: VoteReport["vote"],
  about: Ballots = {},
): Outgoing {
  return { target, body: { kind: "vote", protocol: "2pc", txn, attempt, vote: choice, ...about } };
}

export function no(target: Address, asked: Asked, why: Why): Outgoing {
  return vote(target, asked, "no", { why });
}

/** ID1. The coordinator logs nothing about this no, so a crash here must not turn it into a yes. */
export function expired(target: Address, asked: Asked, { self }: Env): Outgoing {
  return { ...no(target, asked, { code: "expired", node: self }), rests: true };
}

export function ack(target: Address, txn: TxnId): Outgoing {
  return { target, body: { kind: "ack", txn }, rests: "long" };
}
