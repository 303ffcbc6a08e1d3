/**
 * Forced outcomes: a person decides for a participant in doubt, a heuristic decision (Mohan, Lindsay, Obermarck 1986,
 * "R*").
 *
 * 1. Only what is promised here can be forced, and only while no node that could decide it is up (HEU1).
 * 2. The order, with its reason, and the data of a commit are one forced commit; then the locks go (HEU2).
 * 3. It is no decision: no peer is told it as one, and this participant goes on asking for the real one (HEU3).
 * 4. If the real outcome is the same, the transaction ends as any other. If it differs, that is forced to the log
 *    before any message says that it is known here; it changes no data, and stays until a person has acknowledged it
 *    (HEU4).
 */

import type { Force, Forget, Message } from "../message.js";
import { type Env, type Event, forcing, type Outgoing, type Output, orderedAbort, SILENCE, say } from "../protocol.js";
import type { Concluded, Forced, Mismatched } from "../record.js";
import { conclude } from "../three-phase/conclusion.js";
import { consult, processesOf } from "../three-phase/recovery.js";
import { blank, isOperational, type ProcessState } from "../three-phase/state.js";
import {
  type Address,
  effectsAt,
  type Key,
  type Millis,
  type Outcome,
  type TxnId,
  type Write,
} from "../transaction.js";
import type { ParticipantState } from "../two-phase/participant-state.js";
import { inquiries } from "../two-phase/variants/ways.js";

/** The state of a participant under its protocol. */
export type FreeState = ParticipantState | ProcessState;

export type ForcedState = {
  protocol: "forced";
  txn: TxnId;
  phase: "forced";
  attempt: number;
  /** Empty: all locks are released. */
  writes: readonly Write[];
  reads: readonly Key[];
  /** The state under the protocol: the promise, and what the real outcome makes of it once that is known. */
  free: FreeState;
  order: Forced;
  /** The real outcome, if it differs. */
  real?: Concluded;
  inquireAt: Millis | undefined;
};

type Step = [FreeState | ForcedState, Output];
type FreeStep = (state: FreeState, event: Event, env: Env) => [FreeState, Output];

const NONE: readonly never[] = [];

export function applyForced(free: FreeState, order: Forced): ForcedState {
  const { txn, attempt } = free;
  return { protocol: "forced", txn, phase: "forced", attempt, writes: NONE, reads: NONE, free, order, inquireAt: 0 };
}

/** `free`: the state that follows from the real outcome. */
export function applyMismatched(state: ForcedState, free: FreeState, { real }: Mismatched): ForcedState {
  return { ...state, free, real, inquireAt: undefined };
}

/** HEU1. Why an order cannot be carried out here; undefined if it can. */
export function objectionTo(state: FreeState, env: Pick<Env, "isUp">): string | undefined {
  const { phase } = state;
  if (phase !== "prepared" && phase !== "precommitted") return "it has promised nothing that is undecided";
  if (state.protocol === "3pc") return isOperational(state) ? "it takes part in a termination" : undefined;
  return env.isUp(state.coordinator) ? `${state.coordinator} is up and will decide` : undefined;
}

/** HEU2. Carries an order out. One that cannot be carried out changes nothing. */
export function force(state: FreeState, order: Force, env: Env): Step {
  const hasForgotten = state.phase === "working" && state.protocol === "2pc" && state.memory !== "unseen";
  if (hasForgotten && !env.isUpSet && !env.replicas.includes(env.self)) return decideAgain(order);
  if (order.attempt !== state.attempt || objectionTo(state, env) !== undefined) return [state, SILENCE];
  const { txn, attempt, outcome, reason, by } = order;
  const position = Math.max(state.position, order.position);
  const record: Forced = {
    kind: "forced",
    txn,
    attempt,
    outcome,
    ...(outcome === "committed" && { position }),
    reason,
    by,
    at: env.date,
  };
  const writes = outcome === "committed" ? effectsAt(position, state.writes) : [];
  const [asking, { messages }] = ask(applyForced(state, record), env);
  return [asking, { records: [{ record, forced: true }], writes, messages }];
}

/** HEU5. The coordinator of a three-phase commit logs the outcome that it has forgotten. The replicas keep asking for it. */
function decideAgain(order: Force): Step {
  const { txn, attempt, outcome, position } = order;
  const why = outcome === "aborted" ? orderedAbort(order) : undefined;
  const [ended, { records }] = conclude({ ...blank(txn, "unseen"), attempt, position }, outcome, why);
  return [ended, { ...SILENCE, records: records.map(({ record }) => ({ record, forced: true })) }];
}

/** HEU3. Steps the protocol on, and lets only through what cannot contradict the order. */
export function stepForced(state: ForcedState, event: Event, env: Env, step: FreeStep): Step {
  if (event.kind !== "message") return isDue(state, event, env) ? ask(state, env) : [state, SILENCE];
  const { source, body } = event;
  if (body.kind === "force") return [state, SILENCE];
  if (body.kind === "forget") return forget(state, body);
  const [free, output] = step(state.free, event, env);
  if (state.real !== undefined) return [state, { ...SILENCE, messages: output.messages }];
  if (body.kind === "decide") return settle(state, free, output);
  if (body.kind === "begin" || body.kind === "ask" || body.kind === "prepare" || body.kind === "claim") {
    return [
      { ...state, free },
      { ...SILENCE, messages: output.messages },
    ];
  }
  return [state, answer(source, body, state.txn)];
}

/** HEU4. Takes in the real outcome. The data stays as the order has made it. */
function settle(state: ForcedState, free: FreeState, { records, messages }: Output): Step {
  // Before it stand those of its parts (JOINT3).
  const end = records.findLast(({ record }) => record.kind === "concluded")?.record as Concluded | undefined;
  if (!end) return [state, SILENCE];
  if (end.outcome === state.order.outcome) return [free, { records, writes: [], messages }];
  const record: Mismatched = { kind: "mismatched", txn: state.txn, attempt: state.attempt, real: end };
  return [applyMismatched(state, free, record), forcing(record, ...messages)];
}

/** HEU4. A person has acknowledged that the outcome differs. */
function forget(state: ForcedState, { txn }: Forget): Step {
  if (state.real === undefined || txn !== state.txn) return [state, SILENCE];
  return [state.free, forcing(state.real)];
}

/** Answers peers that it does not know, so that they do not count it among those that recover. */
function answer(target: Address, body: Message, txn: TxnId): Output {
  switch (body.kind) {
    case "inquire":
    case "consult":
    case "state-request":
    case "precommit":
      return say({ target, body: { kind: "undecided", txn } });
    default:
      return SILENCE;
  }
}

function isDue({ inquireAt, real }: ForcedState, event: Event, env: Env): boolean {
  if (real !== undefined) return false;
  return event.kind === "peer" ? event.up : inquireAt !== undefined && env.now >= inquireAt;
}

function ask(state: ForcedState, env: Env): Step {
  const asking = { ...state, inquireAt: env.now + env.settings.inquireAfterMs };
  return [asking, say(...questions(state.free, env))];
}

function questions(free: FreeState, env: Env): Outgoing[] {
  if (free.protocol === "2pc") return inquiries(free, env);
  const others = processesOf(free).filter((node) => node !== env.self);
  return others.map((target) => consult({ ...free, duty: { is: "recovering", reports: [] } }, target, true));
}

/** A forced outcome, for people. */
export type ForcedOrder = { txn: TxnId; outcome: Outcome; reason: string; by: string; at: Millis; real?: Outcome };

export function orderOf({ txn, order, real }: ForcedState): ForcedOrder {
  const { outcome, reason, by, at } = order;
  return { txn, outcome, reason, by, at, ...(real && { real: real.outcome }) };
}
