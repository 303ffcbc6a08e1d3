/**
 * One phase for one replica: with nobody to agree with, the last participant that is asked decides (Mohan, Lindsay,
 * Obermarck 1986, "R*").
 *
 * It records how a transaction ends, and then answers with `decide`. Its coordinator keeps no record, and asks when it is late or was
 * restarted. For a fresh id the client asks the replica itself, which then has both roles (ONE5).
 */

import { objectionToDeciding } from "../../disk-space.js";
import type { Begin, Inquire, Prepare, VoteReport } from "../../message.js";
import { decisionFrom, type Env, type Outgoing, type Output, still, undecided } from "../../protocol.js";
import type { Concluded } from "../../record.js";
import { type Address, effectsAt, type NodeId } from "../../transaction.js";
import type { Ballot } from "../../vote.js";
import { onNo } from "../coordinator.js";
import * as leading from "../coordinator-state.js";
import { type CoordinatorState, changed, unavailable } from "../coordinator-state.js";
import { Participant } from "../participant.js";
import { apply, no, type ParticipantState, type Step } from "../participant-state.js";
import { CarefulCoordinator } from "./careful-coordinator.js";
import { prepareOf } from "./vote-count.js";

/** The only replica, if there is one and no register decides. In an up-set others may come back. */
export function onlyReplica({ replicas, register, view }: Pick<Env, "replicas" | "register" | "view">) {
  return replicas.length === 1 && register === undefined && view === undefined ? replicas[0] : undefined;
}

/** The coordinator of a cluster with one replica. That one decides, unless the client has asked for the votes alone. */
export class CoordinatorOfOne extends CarefulCoordinator {
  protected override mayHaveRun(): boolean {
    return true;
  }

  protected override asking(state: CoordinatorState, { replicas }: Env): CoordinatorState {
    return changed(state, { phase: "asking", participants: replicas, silent: replicas });
  }

  protected override prepare(state: CoordinatorState, begin: Begin, env: Env): leading.Step {
    if (!begin.onePhase || state.isHeld) return super.prepare(state, begin, env);
    const asked = prepareOf(begin, env.replicas, env.epoch, env.date);
    const body: Prepare = { ...asked, way: "alone", alone: state.fingerprint };
    return still(changed(state, { phase: "asking" }), ...env.replicas.map((target) => ({ target, body })));
  }

  /** ONE3. A replica may have committed an id that it has forgotten, so a no is no abort then. */
  protected override onVote(state: CoordinatorState, voter: NodeId, ballot: VoteReport, env: Env): leading.Step {
    const isAwaited = leading.isUndecided(state) && ballot.attempt === env.epoch && state.silent.includes(voter);
    if (!isAwaited || ballot.vote !== "no") return super.onVote(state, voter, ballot, env);
    const { why = unavailable(voter, "voted no") } = ballot;
    return onNo(state, why);
  }

  /** The replica asks about two phases, of which a commit would be recorded here. */
  protected override tell(state: CoordinatorState, target: Address, attempt: number, env: Env): leading.Step {
    if (state.phase !== "asking") return super.tell(state, target, attempt, env);
    return still(state, leading.answer(leading.blank(state.txn, "unseen"), target, attempt));
  }
}

/** The only replica, which decides. */
export class DecidingParticipant extends Participant {
  /** ONE1, ONE2. */
  protected override vote(
    state: ParticipantState,
    coordinator: NodeId,
    prepare: Prepare,
    ballot: Ballot,
    env: Env,
  ): Step {
    const { txn, attempt, alone: fingerprint } = prepare;
    const kept = { way: "alone", ...(fingerprint !== undefined && { fingerprint }) } as const;
    const about = { kind: "concluded", txn, attempt, ...kept } as const;
    if ("why" in ballot) {
      const { why } = ballot;
      // An abort would be a record that has no room either, so this binds nothing.
      if (objectionToDeciding(env)) return still(state, no(coordinator, prepare, why));
      return decided(state, coordinator, { ...about, outcome: "aborted", why });
    }
    if (ballot.writes.length === 0) return decided(state, coordinator, { ...about, outcome: "committed" });
    const position = env.propose();
    const record: Concluded = { ...about, outcome: "committed", position };
    return decided(state, coordinator, record, effectsAt(position, ballot.writes));
  }

  /** ONE4. What it has decided alone is no vote in two phases. */
  protected override onInquire(state: ParticipantState, source: Address, question: Inquire): Step {
    return state.phase === "working"
      ? super.onInquire(state, source, question)
      : still(state, undecided(state, source));
  }
}

/** Records how a transaction ended here, and tells its coordinator. */
export function decided(
  state: ParticipantState,
  target: Address,
  record: Concluded,
  writes: Output["writes"] = [],
): Step {
  const records = [{ record, forced: writes.length > 0 }];
  return [apply(state, record), { records, writes, messages: [standingAt(target, record)] }];
}

type Standing = Parameters<typeof decisionFrom>[0] & { fingerprint?: number | undefined };

/** Tells a coordinator what the record of the only replica says, once that is on disk. */
export function standingAt(target: Address, { fingerprint, ...end }: Standing): Outgoing {
  const print = fingerprint !== undefined && { fingerprint };
  const body = { ...decisionFrom(end), role: "coordinator", ...print } as const;
  return { target, body, rests: true, ...(end.outcome === "committed" && { shows: true }) };
}
