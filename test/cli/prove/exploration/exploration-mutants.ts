/** Rules of two-phase commit broken on purpose, one at a time, for the explorer to find. */

import type { Env, Event, Output, Role } from "../../../../actors/protocol.js";
import type { TransactionRecord } from "../../../../actors/record.js";
import type { Outcome, TxnId } from "../../../../actors/transaction.js";
import type { Roles } from "../../../../actors/transactions.js";
import type { ParticipantState } from "../../../../actors/two-phase/participant-state.js";
import { coordinator, participant } from "../../../../actors/two-phase/variants/ways.js";

export type ExplorerMutant = { name: string; register?: true; roles: Partial<Roles>; violates: RegExp };

export const EXPLORER_MUTANTS: readonly ExplorerMutant[] = [
  {
    name: "a prepared peer counts as a decision to commit",
    roles: { coordinator, participant: answering(participant, "prepared", "committed") },
    violates: /recovery/,
  },
  {
    name: "the coordinator presumes an abort while it works",
    roles: { coordinator: answering(coordinator, "working", "aborted"), participant },
    violates: /agreement/,
  },
  {
    name: "a promise is not forced",
    roles: { coordinator, participant: unforced(participant, "prepared") },
    violates: /validity/,
  },
  {
    name: "the decision to commit is not forced",
    roles: { coordinator: unforced(coordinator, "decided"), participant },
    violates: /durability/,
  },
  {
    name: "giving up for all is not forced",
    roles: { coordinator, participant: unforced(participant, "concluded") },
    violates: /agreement/,
  },
  {
    name: "a time-out decides after a yes vote",
    roles: { coordinator, participant: impatient() },
    violates: /recovery/,
  },
  {
    name: "a participant gives up five seconds after the deadline",
    roles: { coordinator, participant: impatient(({ until }, { now }) => until > 0 && now > until + 5000) },
    violates: /assertion/,
  },
  {
    name: "a participant gives up a day after its restart",
    roles: { coordinator, participant: impatient(({ until }, { now }) => until === 0 && now > 86_400_000) },
    violates: /assertion/,
  },
  {
    name: "a vote counts for any attempt",
    roles: { coordinator: forgetfulOfAttempts(), participant },
    violates: /validity/,
  },
  {
    name: "an abort is told before its record is on disk",
    roles: { coordinator: hasty(), participant },
    violates: /durability/,
  },
  {
    name: "the coordinator tells before the register has answered",
    register: true,
    roles: { coordinator: alone(coordinator), participant },
    violates: /agreement/,
  },
  {
    name: "the wish to commit is not forced before the register is asked",
    register: true,
    roles: { coordinator: unforced(coordinator, "claimed"), participant },
    violates: /agreement/,
  },
  {
    name: "the coordinator does not obey the register",
    register: true,
    roles: { coordinator: wilful(), participant },
    violates: /recovery/,
  },
  {
    name: "participants do not ask the register",
    register: true,
    roles: { coordinator, participant: alone(participant) },
    violates: /recovery/,
  },
];

type Subject = { txn: TxnId; attempt: number; phase: string };
type Step<State> = Role<State, never>["step"];

function answering<State extends Subject, Rec extends TransactionRecord>(
  role: Role<State, Rec>,
  phase: string,
  outcome: Outcome,
): Role<State, Rec> {
  const step: Step<State> = (state, event, env) => {
    if (event.kind !== "message" || event.body.kind !== "inquire" || state.phase !== phase) {
      return role.step(state, event, env);
    }
    const { txn, attempt } = state;
    const decide = { target: event.source, body: { kind: "decide" as const, txn, attempt, outcome, position: 1 } };
    return [state, { records: [], writes: [], messages: [decide] }];
  };
  return { ...role, step };
}

function unforced<State, Rec extends TransactionRecord>(role: Role<State, Rec>, kind: string): Role<State, Rec> {
  return after(role, (output) => ({
    ...output,
    records: output.records.map((append) => (append.record.kind === kind ? { ...append, forced: false } : append)),
  }));
}

/** A role that does not know of the register. */
function alone<State, Rec extends TransactionRecord>(role: Role<State, Rec>): Role<State, Rec> {
  const step: Step<State> = (state, event, env) => {
    const { register } = env;
    const stepped = role.step(state, event, Object.assign(env, { register: undefined }));
    Object.assign(env, { register });
    return stepped;
  };
  return { ...role, step };
}

function wilful(): Roles["coordinator"] {
  const step = (state: Parameters<typeof coordinator.step>[0], event: Event, env: Env) => {
    if (event.kind !== "message" || event.body.kind !== "decide" || state.yes.length === 0) {
      return coordinator.step(state, event, env);
    }
    const { attempt, position } = state;
    const body = { ...event.body, attempt, outcome: "committed" as const, position };
    return coordinator.step(state, { ...event, body }, env);
  };
  return { ...coordinator, step };
}

function impatient(isLate: (state: ParticipantState, env: Env) => boolean = () => true): Roles["participant"] {
  const step = (state: Parameters<typeof participant.step>[0], event: Event, env: Env) => {
    if (event.kind !== "alarm" || state.phase !== "prepared" || !isLate(state, env))
      return participant.step(state, event, env);
    const { txn, attempt, coordinator: source } = state;
    const body = { kind: "decide" as const, txn, attempt, outcome: "aborted" as const };
    return participant.step(state, { kind: "message", source, body }, env);
  };
  return { ...participant, step };
}

function forgetfulOfAttempts(): Roles["coordinator"] {
  const step = (state: Parameters<typeof coordinator.step>[0], event: Event, env: Env) => {
    if (event.kind !== "message" || event.body.kind !== "vote") return coordinator.step(state, event, env);
    return coordinator.step(state, { ...event, body: { ...event.body, attempt: env.epoch } }, env);
  };
  return { ...coordinator, step };
}

function hasty(): Roles["coordinator"] {
  return after(coordinator, (output) => ({
    ...output,
    messages: output.messages.map(({ target, body }) => ({ target, body })),
  }));
}

function after<State, Rec extends TransactionRecord>(
  role: Role<State, Rec>,
  change: (output: Output) => Output,
): Role<State, Rec> {
  const step: Step<State> = (state, event, env) => {
    const [next, output] = role.step(state, event, env);
    return [next, change(output)];
  };
  return { ...role, step };
}
