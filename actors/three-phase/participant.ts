/**
 * Three-phase commit: a process that follows its coordinator.
 *
 * 1. `prepare`: lock the footprint, judge, force `prepared`, vote yes; or vote no for good (3PC1, 3PC2).
 * 2. `precommit`: force `precommitted`, then acknowledge (3PC4). All have voted yes.
 * 3. `decide commit`: force the record together with the data (3PC6). There is no acknowledgement: a process that
 *    misses the outcome asks for it.
 *
 * A time-out never decides: it only makes a process ask, or take part in a termination (3PC7).
 */

import { fingerprint } from "../data/hash.js";
import type { Precommit, Prepare, VoteReport } from "../message.js";
import { cannotRecall, type Env, forcing, type Outgoing } from "../protocol.js";
import type { Prepared } from "../record.js";
import type { NodeId, Why } from "../transaction.js";
import { type Ballot, castBallot, readLocksOf } from "../vote.js";
import { conclude, positionIn, tell } from "./conclusion.js";
import { onOwnPrepare } from "./coordinator.js";
import { andThen, apply, follow, notePrecommit, type ProcessState, type Step, stage, still } from "./state.js";
import { joinRound } from "./up-set.js";

export function onPrepare(state: ProcessState, coordinator: NodeId, prepare: Prepare, env: Env): Step {
  if (coordinator === env.self) return onOwnPrepare(state, prepare, env);
  if (state.phase !== "blank") return onRepeatedPrepare(state, coordinator, prepare, env);
  const { processes = [] } = prepare;
  const leader = processes.find(({ node }) => node === coordinator);
  const own = processes.find(({ node }) => node === env.self);
  // The vote is of no use: the coordinator is down, or the request was for an earlier incarnation of this process.
  if (!leader || env.hasFailed(leader) || own?.epoch !== env.epoch) return still(state);
  if (state.memory === "expired")
    return still(state, { ...no(coordinator, prepare, { code: "expired", node: env.self }), rests: true });
  const ballot = castBallot(prepare, env);
  if ("why" in ballot) return refuse(state, coordinator, prepare, ballot.why);
  return promise(state, coordinator, prepare, ballot, env);
}

/** 3PC1. Votes yes. Processes that are known to be down are not in the up-set from the start. */
function promise(
  state: ProcessState,
  coordinator: NodeId,
  prepare: Prepare,
  ballot: Exclude<Ballot, { why: Why }>,
  env: Env,
): Step {
  const { txn, attempt, participants, operations, checks, processes = [] } = prepare;
  const group = processes.filter((incarnation) => !env.hasFailed(incarnation)).map(({ node }) => node);
  const record: Prepared = {
    kind: "prepared",
    txn,
    coordinator,
    attempt,
    participants,
    writes: ballot.writes,
    ...readLocksOf(ballot),
    position: env.propose(),
    at: env.date,
    membership: { group, fingerprint: fingerprint(operations, checks) },
  };
  const prepared = follow({ ...apply(state, record), incarnations: processes }, coordinator, env);
  return [prepared, forcing(record, yes(prepared, coordinator))];
}

/**
 * 3PC2. Votes no. Not forced, but on disk before the vote leaves: any node may be asked to run the id again, so the
 * refusal has to bind a participant.
 */
function refuse(state: ProcessState, coordinator: NodeId, prepare: Prepare, why: Why): Step {
  const { attempt, operations, checks } = prepare;
  const step = conclude({ ...state, attempt, fingerprint: fingerprint(operations, checks) }, "aborted", why);
  return andThen(step, (refused) => still(refused, { ...no(coordinator, prepare, why), rests: true }));
}

/** Answers a repeated request with the same vote. An id that was run by another coordinator is not run again. */
function onRepeatedPrepare(state: ProcessState, coordinator: NodeId, prepare: Prepare, env: Env): Step {
  const { phase } = state;
  const why: Why = {
    code: "repeated",
    node: env.self,
    detail: "this transaction id was already used by an earlier attempt",
  };
  // 3PC2. The abort must bind a replica before a client learns of it. A coordinator that holds data is such a replica itself.
  const rests = !prepare.participants.includes(coordinator);
  if (prepare.attempt === state.attempt) {
    if (stage(state) === "finished") return still(state, { ...tell(state, coordinator), rests });
    return still(state, yes(state, coordinator));
  }
  if (phase === "aborted") return still(state, { ...no(coordinator, prepare, why), rests });
  const print = fingerprint(prepare.operations, prepare.checks);
  if (print !== state.fingerprint) return still(state, no(coordinator, prepare, { code: "id-reused", node: env.self }));
  return still(state, no(coordinator, prepare, why, phase === "committed" ? "committed" : "undecided"));
}

/** 3PC4. Pre-commits, if the leader of this process says so. A process that knows the end answers with that. */
export function onPrecommit(state: ProcessState, source: NodeId, order: Precommit, env: Env): Step {
  if (stage(state) === "finished") return still(state, tell(state, source, order.attempt));
  if (state.phase === "blank" && state.memory !== "unseen") return still(state, cannotRecall(state, source));
  if (order.attempt !== state.attempt || order.round !== state.round) return still(state);
  return andThen(joinRound(state, source, env), (following) => {
    const { duty, phase } = following;
    if (duty.is !== "following" || duty.leader !== source) return still(following);
    return phase === "prepared" || phase === "precommitted"
      ? acknowledge(following, order, source, env)
      : still(following);
  });
}

function acknowledge(state: ProcessState, { position }: Precommit, target: NodeId, env: Env): Step {
  const { txn, attempt, round } = state;
  return andThen(notePrecommit(state, positionIn(state, position)), (precommitted) =>
    still(
      { ...precommitted, alarmAt: env.now + env.settings.inquireAfterMs },
      { target, body: { kind: "precommit-ack", txn, attempt, round } },
    ),
  );
}

function yes({ txn, attempt, position }: ProcessState, target: NodeId): Outgoing {
  return { target, body: { kind: "vote", protocol: "3pc", txn, attempt, vote: "yes", position } };
}

function no(target: NodeId, { txn, attempt }: Prepare, why: Why, known?: VoteReport["known"]): Outgoing {
  return { target, body: { kind: "vote", protocol: "3pc", txn, attempt, vote: "no", why, ...(known && { known }) } };
}
