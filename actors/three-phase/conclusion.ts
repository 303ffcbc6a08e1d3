/** Ends a transaction at a process: the record, the data, and the answers to all that wait. */

import type { Decide } from "../message.js";
import { isNeverForgotten } from "../outcomes/forgotten-ids.js";
import { assert, cannotRecall, type Env, type Outgoing } from "../protocol.js";
import type { Concluded } from "../record.js";
import { type Address, effectsAt, type NodeId, type Outcome, type Position, type Why } from "../transaction.js";
import { apply, type ProcessState, report, type Step, still } from "./state.js";

/**
 * 3PC6. Ends a transaction: a commit is forced together with its data, an abort is not forced. `told` hear of the
 * outcome, and so do clients and processes that have asked.
 */
export function conclude(
  state: ProcessState,
  outcome: Outcome,
  why: Why | undefined,
  told: readonly NodeId[] = [],
): Step {
  const { txn, attempt, position, fingerprint } = state;
  const committed = outcome === "committed";
  const record: Concluded = {
    kind: "concluded",
    txn,
    attempt,
    outcome,
    ...(committed && { position }),
    ...(why && { why }),
    membership: { fingerprint },
  };
  const concluded = apply(state, record);
  const listeners = [...new Set([...told, ...state.askers])];
  return [
    concluded,
    {
      records: [{ record, forced: committed }],
      writes: committed ? effectsAt(position, state.writes) : [],
      messages: [
        ...listeners.map((target) => tell(concluded, target)),
        ...state.clients.map((client) => report(concluded, client)),
      ],
    },
  ];
}

/** Takes in the outcome, from any process that knows it: decisions never contradict each other. */
export function onDecide(state: ProcessState, { outcome, attempt, position, why }: Decide): Step {
  const sameAttempt = attempt === state.attempt;
  if (outcome === "committed") {
    if (state.phase === "committed" || (state.phase === "blank" && state.memory !== "unseen")) return still(state);
    assert(
      state.phase !== "blank" && state.phase !== "aborted",
      `${state.txn} is told to commit but is ${state.phase}`,
    );
    assert(sameAttempt, `${state.txn} is told to commit another attempt`);
    return conclude({ ...state, position: positionIn(state, position) }, "committed", undefined);
  }
  assert(state.phase !== "committed" || !sameAttempt, `${state.txn} is told to abort after a commit`);
  const isOpen = state.phase !== "blank" && state.phase !== "committed" && state.phase !== "aborted";
  return isOpen && sameAttempt ? conclude(state, "aborted", why) : still(state);
}

/**
 * 3PC2. Aborts a transaction on which this process has not voted. Forced, since a later yes vote would make the answer
 * wrong.
 */
export function giveUp(state: ProcessState, source: Address, attempt: number): Step {
  const why: Why = {
    code: "abandoned",
    detail: "a participant was asked for the outcome before it had voted, so it aborted",
  };
  const [aborted, { records }] = conclude({ ...state, attempt }, "aborted", why);
  const forced = records.map(({ record }) => ({ record, forced: true }));
  return [aborted, { records: forced, writes: [], messages: [tell(aborted, source)] }];
}

/**
 * Answers a process in doubt about a transaction of which this log has no record. A rebuilt coordinator lacks the hashes of its
 * old log, but no transaction of that log is in doubt (MEM8). An in-sync replica keeps its hashes while it catches up.
 */
export function answerUnknown(state: ProcessState, source: Address, attempt: number, env: Env): Step {
  const { txn, memory } = state;
  const isUnseen = memory === "unseen" || (memory === "unsure" && isNeverForgotten(txn, env));
  return isUnseen ? giveUp(state, source, attempt) : cannotTell(state, source, env);
}

/** An in-sync replica that has not taken part in an attempt cannot rule it out. It can only report an outcome that it has copied. */
export function answerAsBystander(state: ProcessState, source: Address, attempt: number, env: Env): Step {
  const knows = state.phase === "committed" || (state.phase === "aborted" && state.attempt === attempt);
  return knows ? still(state, tell(state, source, attempt)) : cannotTell(state, source, env);
}

/** UP6. A replica outside of the up-set gets a copy of the data, so it does not need the outcome. */
function cannotTell(state: ProcessState, source: Address, env: Env): Step {
  const { servedView: number, replicas, self: leader } = env;
  const obsolete = number !== undefined && !replicas.includes(source) && { number, members: [...replicas], leader };
  if (!obsolete) return still(state, cannotRecall(state, source));
  return still(state, { target: source, body: { kind: "undecided", txn: state.txn, obsolete } });
}

/** The outcome for another process. Another attempt lacks the vote of this process, so it is aborted. */
export function tell({ txn, attempt, phase, position, why }: ProcessState, target: Address, asked = attempt): Outgoing {
  const outcome = phase === "committed" && asked === attempt ? phase : "aborted";
  const where = outcome === "committed" && { position };
  return { target, body: { kind: "decide", txn, attempt: asked, outcome, ...where, ...(why && { why }) } };
}

/** POS2. The final position, which is the same at every process that knows that all have voted yes. */
export function positionIn({ txn, phase, position }: ProcessState, said: Position | undefined): Position {
  assert(said !== undefined, `${txn} is certain, but not where`);
  assert(phase !== "precommitted" || said === position, `${txn} is said to stand at ${said}, not at ${position}`);
  return said;
}
