/**
 * Recovery: a process that has failed asks the others, and takes part in no termination of theirs.
 *
 * One that knows the outcome tells it. When all have failed, only the last group to fail may decide (3PC10): the lowest
 * of it begins a new round, to which every other one has to agree before one of them acts (3PC11). So two recovering
 * processes that know of different logs cannot decide apart. Until the whole group is back, it waits.
 */

import type { Consult, Recovering, Undecided } from "../message.js";
import type { Env, Outgoing } from "../protocol.js";
import type { NodeId } from "../transaction.js";
import { answerAsBystander, answerUnknown, positionIn, tell } from "./conclusion.js";
import { elect, onDown } from "./election.js";
import {
  andThen,
  isBound,
  isOperational,
  notePrecommit,
  type ProcessState,
  type Report,
  type Step,
  stage,
  still,
  without,
} from "./state.js";
import { confess, count, sendRequests } from "./termination.js";
import { joinRound, lastGroup, regroup } from "./up-set.js";

/** 3PC7. Asks all other processes, and begins a new round if this is the last group to fail. */
export function consultAll(state: ProcessState, env: Env): Step {
  return andThen(formIfLast(state, env), (trying) => {
    const waiting: ProcessState = { ...trying, alarmAt: env.now + env.settings.inquireAfterMs };
    if (stage(trying) !== "open" || trying.duty.is !== "recovering") return still(trying);
    return still(waiting, ...consultations(state, env));
  });
}

/** MEM1. Processes may have left the cluster while this one was down. A replica that has joined since is a copy of one of them. */
function consultations(state: ProcessState, { self, nodes, replicas, view }: Env): Outgoing[] {
  const processes = processesOf(state);
  const hasLost = processes.some((node) => !nodes.includes(node));
  const candidates = view === undefined ? replicas : nodes;
  const copies = hasLost ? candidates.filter((node) => !processes.includes(node)) : [];
  const isBystander = (node: NodeId): boolean => view !== undefined && copies.includes(node);
  return without([...processes, ...copies], self).map((node) => consult(state, node, true, isBystander(node)));
}

export function consult(state: ProcessState, target: NodeId, recovering: boolean, bystander = false): Outgoing {
  const { txn, attempt, round } = state;
  const body: Consult = { kind: "consult", txn, attempt, round, recovering, ...(isBound(state) && { bound: true }) };
  return { target, body: bystander ? { ...body, bystander } : body };
}

export function processesOf({ coordinator, participants }: ProcessState): NodeId[] {
  return participants.includes(coordinator) ? [...participants] : [coordinator, ...participants];
}

export function onConsult(state: ProcessState, source: NodeId, consult: Consult, env: Env): Step {
  const { txn, attempt, recovering } = consult;
  const undecided: Outgoing = { target: source, body: { kind: "undecided", txn } };
  if (consult.bystander) return answerAsBystander(state, source, attempt, env);
  if (state.phase === "blank") return answerUnknown(state, source, attempt, env);
  if (stage(state) === "finished" || state.attempt !== attempt) return still(state, tell(state, source, attempt));
  if (!isOperational(state)) {
    const isBusy = recovering && state.duty.is === "forming";
    return still(remember(state, source), isBusy ? undecided : confess(state, source));
  }
  if (recovering) return goOnWithout(state, source, consult, env);
  return still(state, goingOn(state, source));
}

/**
 * Goes on without a process that recovers: it has failed, whatever the failure detector has reported so far; unless the
 * report came before it agreed to this round, or it has agreed and waits for the round to begin.
 */
function goOnWithout(state: ProcessState, source: NodeId, said: Consult | Recovering, env: Env): Step {
  const isOfThisRound = said.round < state.round || (said.round === state.round && said.bound === true);
  const isNoNews = isOfThisRound && state.group.includes(source);
  const step = isNoNews ? still(state) : onDown(state, { node: source, epoch: env.epochOf(source) }, env);
  return andThen(step, (after) => {
    if (stage(after) === "finished") return still(after, tell(after, source));
    return still(remember(after, source), goingOn(after, source));
  });
}

function goingOn({ txn, round, phase, position }: ProcessState, target: NodeId): Outgoing {
  return { target, body: { kind: "undecided", txn, round, ...(phase === "precommitted" && { position }) } };
}

export function onRecovering(state: ProcessState, source: NodeId, report: Recovering, env: Env): Step {
  if (stage(state) !== "open" || report.attempt !== state.attempt) return still(state);
  if (isOperational(state)) return goOnWithout(state, source, report, env);
  const { duty } = state;
  if (duty.is !== "recovering") return still(state);
  const { group, round } = report;
  const reports = [...duty.reports.filter(({ node }) => node !== source), { node: source, group, round }];
  return formIfLast({ ...state, duty: { ...duty, reports } }, env);
}

/**
 * The other process does not recover: it knows no more, or takes part in a round. If that is the round that this
 * process waits for, it has begun, so all have voted yes: a round that finds otherwise ends at once.
 */
export function onUndecided(state: ProcessState, source: NodeId, { round, position }: Undecided, env: Env): Step {
  if (state.duty.is === "recovering" && state.duty.bond?.includes(source) && round === state.round) {
    return andThen(joinRound(state, source, env), (joined) => {
      return andThen(notePrecommit(joined, positionIn(joined, position)), (noted) => elect(noted, env));
    });
  }
  const { duty } = state;
  if (duty.is === "forming" && duty.missing.includes(source)) {
    return still({ ...state, duty: { is: "recovering", reports: [] } });
  }
  if (duty.is !== "recovering" || !duty.reports.some(({ node }) => node === source)) return still(state);
  return still({ ...state, duty: { ...duty, reports: duty.reports.filter(({ node }) => node !== source) } });
}

/** 3PC12. These processes have decided nothing, and do not come back. So they count as having failed before this one. */
export function onOutlive(state: ProcessState, lost: readonly NodeId[], env: Env): Step {
  const group = state.group.filter((node) => !lost.includes(node));
  if (stage(state) !== "open" || state.duty.is !== "recovering" || group.length === state.group.length)
    return still(state);
  return andThen(regroup(state, group), (regrouped) => consultAll(regrouped, env));
}

/**
 * The processes that a recovering one waits for: those missing of the last group to fail, or the one of it that is to
 * lead.
 */
export function awaited(state: ProcessState, self: NodeId, nodes: readonly NodeId[]): NodeId[] {
  const { last, known } = survey(state, self);
  const missing = last.filter((node) => !known.includes(node));
  return missing.length > 0 ? missing : nodes.filter((node) => last.includes(node)).slice(0, 1);
}

function formIfLast(state: ProcessState, env: Env): Step {
  const { last, known, round } = survey(state, env.self);
  const isWhole = last.every((node) => known.includes(node));
  const leader = env.nodes.find((node) => last.includes(node));
  if (state.duty.is !== "recovering" || !isWhole || leader !== env.self) return still(state);
  const missing = without(last, env.self);
  const forming: ProcessState = {
    ...state,
    incarnations: last.map((node) => ({ node, epoch: env.epochOf(node) })),
    duty: { is: "forming", missing, precommitted: [], alive: last },
    alarmAt: env.now + env.settings.resendAfterMs,
  };
  return andThen(regroup(forming, last, nextRound(round, env)), (formed) => {
    return missing.length > 0 ? sendRequests(formed) : count(formed, env.self, env);
  });
}

/** The next round. Its number differs for each process, so that no two begin the same one. */
function nextRound(round: number, { nodes, self }: Env): number {
  return (Math.floor(round / nodes.length) + 1) * nodes.length + nodes.indexOf(self);
}

function survey(state: ProcessState, self: NodeId): { last: NodeId[]; known: NodeId[]; round: number } {
  const { duty, group, round } = state;
  const own: Report = { node: self, group, round };
  const reports = duty.is === "recovering" ? [own, ...duty.reports] : [own];
  return {
    last: lastGroup(reports),
    known: reports.map(({ node }) => node),
    round: Math.max(...reports.map((report) => report.round)),
  };
}

function remember(state: ProcessState, asker: NodeId): ProcessState {
  return state.askers.includes(asker) ? state : { ...state, askers: [...state.askers, asker] };
}
