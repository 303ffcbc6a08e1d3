/**
 * Termination (Skeen; Bernstein, Hadzilacos, Goodman 7.4): how an elected coordinator ends a transaction.
 *
 * Asks all processes that are up for their state (3PC9). If one has decided, all decide the same. If all are uncertain,
 * they abort, since none can have committed. If some have pre-committed, the others pre-commit too, and then all
 * commit.
 */

import type { StateReport, StateRequest } from "../message.js";
import type { Env, Outgoing } from "../protocol.js";
import type { NodeId } from "../transaction.js";
import { answerUnknown, conclude, positionIn, tell } from "./conclusion.js";
import { precommit, unavailable } from "./coordinator.js";
import {
  andThen,
  type Duty,
  follow,
  isBound,
  isOperational,
  members,
  type ProcessState,
  type Step,
  stage,
  still,
  without,
} from "./state.js";
import { regroup } from "./up-set.js";

/** 3PC9. Asks for the state of the others. */
export function poll(state: ProcessState, env: Env): Step {
  const missing = without(state.group, env.self);
  const polling: ProcessState = {
    ...state,
    duty: { is: "polling", missing, precommitted: [] },
    alarmAt: env.now + env.settings.resendAfterMs,
  };
  return missing.length > 0 ? sendRequests(polling) : judge(polling, [], missing, env);
}

/** Sends the question to all whose state is missing, for the first time or again. */
export function sendRequests(state: ProcessState): Step {
  const { duty, txn, attempt, round } = state;
  if (duty.is !== "polling" && duty.is !== "forming") return still(state);
  const body: StateRequest = { kind: "state-request", txn, attempt, group: members(state), round };
  return still(state, ...duty.missing.map((target): Outgoing => ({ target, body })));
}

export function onStateRequest(state: ProcessState, source: NodeId, request: StateRequest, env: Env): Step {
  const { txn, attempt, round } = request;
  const undecided: Outgoing = { target: source, body: { kind: "undecided", txn } };
  if (state.phase === "blank") return answerUnknown(state, source, attempt, env);
  if (stage(state) === "finished" || state.attempt !== attempt) return still(state, tell(state, source, attempt));
  if (round > state.round) return isOperational(state) ? still(state, undecided) : agree(state, source, request, env);
  if (round < state.round) return still(state, isOperational(state) ? undecided : confess(state, source));
  if (!isOperational(state))
    return still(state, isBoundTo(state, source) ? stateReport(state, source) : confess(state, source));
  return state.group.includes(source) ? answer(state, source, request, env) : still(state, undecided);
}

/**
 * Whether this process has agreed to the round that `leader` leads. It then answers, but takes part only when it is
 * told that all have voted yes. Alone and uncertain, it could not know that none has committed in an earlier round.
 */
function isBoundTo({ duty }: ProcessState, leader: NodeId): boolean {
  return duty.is === "recovering" && duty.bond?.includes(leader) === true;
}

/** Answers the elected coordinator, which knows better which processes are down, and follows no other one from here on. */
function answer(state: ProcessState, source: NodeId, request: StateRequest, env: Env): Step {
  const group = state.group.filter((member) => request.group.some(({ node }) => node === member));
  const following = follow(state, source, env);
  return andThen(regroup(following, group), (regrouped) => still(regrouped, stateReport(regrouped, source)));
}

/** 3PC11. Agrees to a new round. The process takes part when that has begun. */
function agree(state: ProcessState, source: NodeId, { group, round }: StateRequest, env: Env): Step {
  const own = group.find(({ node }) => node === env.self);
  // The request was for an earlier incarnation of this process, which has not agreed.
  if (own?.epoch !== env.epoch) return still(state);
  const names = group.map(({ node }) => node);
  const alive = group.filter((member) => !env.hasFailed(member)).map(({ node }) => node);
  const duty: Duty = { is: "recovering", reports: [], bond: alive };
  return andThen(regroup({ ...state, incarnations: group, duty }, names, round), (agreed) =>
    still(agreed, stateReport(agreed, source)),
  );
}

export function onStateReport(state: ProcessState, source: NodeId, report: StateReport, env: Env): Step {
  const { duty } = state;
  if (duty.is !== "polling" && duty.is !== "forming") return still(state);
  if (report.attempt !== state.attempt || report.round !== state.round) return still(state);
  if (!duty.missing.includes(source) || !isEnough(state, report)) return still(state);
  const precommitted = report.precommitted ? [...duty.precommitted, source] : duty.precommitted;
  const position = report.precommitted ? positionIn(state, report.position) : state.position;
  return count({ ...state, position, duty: { ...duty, precommitted } }, source, env);
}

/**
 * Whether a report can count. Before an abort every log has to say which processes left the up-set: one that had
 * pre-committed and failed could otherwise count after a total failure. A commit needs no such care, since then those
 * that fail last are certain.
 */
function isEnough({ duty, phase, group }: ProcessState, report: StateReport): boolean {
  if (duty.is !== "polling" || report.precommitted || phase === "precommitted") return true;
  return report.group.every((node) => group.includes(node));
}

/** Counts a process whose state is known, or that is down. */
export function count(state: ProcessState, node: NodeId, env: Env): Step {
  const { duty } = state;
  if (duty.is !== "polling" && duty.is !== "forming") return still(state);
  const counted = { ...duty, missing: without(duty.missing, node) };
  if (counted.missing.length > 0) return still({ ...state, duty: counted });
  if (counted.is === "polling") return judge(state, counted.precommitted, without(state.group, env.self), env);
  // All have agreed to the round: from now on it is like any other, without those that went down since.
  return andThen(regroup({ ...state, duty: counted }, counted.alive), (begun) => {
    return judge(begun, counted.precommitted, without(begun.group, env.self), env);
  });
}

/** 3PC9. Decides: all states are known, and no process has decided. */
function judge(state: ProcessState, precommitted: readonly NodeId[], others: readonly NodeId[], env: Env): Step {
  const { duty, phase, group, coordinator } = state;
  const isCertain = phase === "precommitted" || precommitted.some((node) => group.includes(node));
  if (!isCertain) {
    const why = unavailable(coordinator, `${coordinator} went down before any surviving participant had pre-committed`);
    return conclude(state, "aborted", why, others);
  }
  // In a new round, an order to pre-commit also says that the round has begun.
  const targets = duty.is === "forming" ? others : others.filter((node) => !precommitted.includes(node));
  return precommit(state, targets, env);
}

/** The answer of a process that has failed: what its log says. */
export function confess(state: ProcessState, target: NodeId): Outgoing {
  const { txn, attempt, group, round } = state;
  const bound = isBound(state) && { bound: true as const };
  return { target, body: { kind: "recovering", txn, attempt, group: [...group], round, ...bound } };
}

function stateReport({ txn, attempt, round, group, phase, position }: ProcessState, target: NodeId): Outgoing {
  const precommitted = phase === "precommitted";
  const where = precommitted && { position };
  return { target, body: { kind: "state-report", txn, attempt, round, group: [...group], precommitted, ...where } };
}
