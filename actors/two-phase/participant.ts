/**
 * Two-phase commit with presumed abort: the participant.
 *
 * 1. `prepare`: lock the footprint, judge, force `prepared`, vote yes; or vote no and forget (PA6). With nothing to
 *    write, vote read and leave (PA7).
 * 2. `decide commit`: `concluded` and the data take effect at once. They are forced together with other work, then
 *    acknowledged (PA8). `decide abort`: `concluded`, not forced, not acknowledged (PA9).
 *
 * A participant in doubt asks its peers and the coordinator, if no decision follows its yes vote in time, or after a restart. It
 * asks until one knows (Bernstein, Hadzilacos, Goodman 7.4, cooperative termination): a peer that has concluded tells (CT1),
 * a peer that has not voted aborts and tells (CT2), but not while the coordinator has time, since its request may be on
 * the way (CT5); a peer that is merely prepared is no information (CT3). A time-out never decides after a yes vote (CT4).
 */

import type { Decide, Inquire, Message, Prepare } from "../message.js";
import { assert, Broken, cannotRecall, type Env, type Event, type Outgoing, still, undecided } from "../protocol.js";
import type { Address, NodeId } from "../transaction.js";
import { type Ballot, castBallot } from "../vote.js";
import * as say from "./participant-state.js";
import { concluded, type Kept, type ParticipantState, promised, type Step } from "./participant-state.js";

export class Participant {
  step(state: ParticipantState, event: Event, env: Env): Step {
    if (event.kind === "message") return this.onMessage(state, event.source, event.body, env);
    const isMeant =
      event.kind === "peer"
        ? event.node === state.coordinator && state.phase === "prepared"
        : state.inquireAt !== undefined && env.now >= state.inquireAt;
    return isMeant ? this.#inquire(state, env) : still(state);
  }

  protected onMessage(state: ParticipantState, source: Address, body: Message, env: Env): Step {
    switch (body.kind) {
      case "prepare":
        return this.onPrepare(state, source, body, env);
      case "decide":
        return this.onDecide(state, source, body, env);
      case "inquire":
        return this.onInquire(state, source, body);
      default:
        return still(state);
    }
  }

  protected onPrepare(state: ParticipantState, coordinator: NodeId, prepare: Prepare, env: Env): Step {
    if (state.phase !== "working") return this.#onRepeated(state, coordinator, prepare, env);
    const { memory } = state;
    if (memory === "expired") return still(state, say.expired(coordinator, prepare, env));
    return this.vote(state, coordinator, prepare, this.judge(prepare, env), env);
  }

  protected judge(prepare: Prepare, env: Env): Ballot {
    return castBallot(prepare, env);
  }

  /** PA6. After a yes only the coordinator decides, or a peer that it has told. */
  protected vote(state: ParticipantState, coordinator: NodeId, prepare: Prepare, ballot: Ballot, env: Env): Step {
    if ("why" in ballot) return still(state, say.vote(coordinator, prepare, "no", ballot));
    if (ballot.writes.length === 0) return still(state, say.vote(coordinator, prepare, "read"));
    const [prepared, record] = promised(state, prepare, ballot, this.kept(coordinator, prepare, env), env);
    const yes = say.vote(coordinator, prepare, "yes", { position: record.position });
    return [prepared, { records: [{ record, forced: true }], writes: [], messages: [yes] }];
  }

  protected kept(coordinator: NodeId, _prepare: Prepare, _env: Env): Kept {
    return { coordinator };
  }

  /** Answers a repeated request with the same vote. An id that was used in an earlier attempt gets a no. */
  #onRepeated(state: ParticipantState, coordinator: NodeId, prepare: Prepare, { self }: Env): Step {
    const { phase, position, txn, attempt } = state;
    const why = { ...say.REPEATED, node: self };
    if (prepare.attempt !== attempt) return still(state, say.no(coordinator, prepare, why));
    if (phase === "prepared") return still(state, say.vote(coordinator, prepare, "yes", { position }));
    if (phase === "committed") return still(state, say.ack(coordinator, txn));
    return still(state, say.no(coordinator, prepare, state.why ?? why));
  }

  protected onDecide(state: ParticipantState, source: Address, decide: Decide, env: Env): Step {
    if (decide.outcome === "committed") return this.#onCommit(state, source, decide, env);
    if (state.phase === "prepared" && decide.attempt === state.attempt) return concluded(state, decide);
    const isNews = decide.attempt === state.attempt && decide.presumed !== true;
    assert(state.phase !== "committed" || !isNews, `${state.txn} is told to abort after a commit`);
    return still(state);
  }

  /**
   * PA8. Commits. The data and the record of the decision are one commit, so there is no redo. A crash before that commit
   * leaves the promise: its keys are locked again, and the coordinator, which forgets nothing before all have
   * acknowledged, gives the same outcome and position again.
   */
  #onCommit(state: ParticipantState, source: Address, decide: Decide, env: Env): Step {
    const { txn, phase, memory } = state;
    const hasEnded = phase === "committed" || (phase === "working" && memory !== "unseen");
    if (hasEnded) return still(state, say.ack(source, txn));
    // VOUCH2. No transaction commits without the vote of this node.
    if (phase === "working")
      throw new Broken("stale-store", `the storage of ${env.self} has gone back in time: it lacks its vote on ${txn}`);
    assert(phase === "prepared", `${txn} is told to commit but is ${phase} here`);
    assert(decide.attempt === state.attempt, `${txn} is told to commit another attempt`);
    assert(decide.position !== undefined, `${txn} is told to commit, but not where`);
    return concluded(state, decide, this.counterOf(state, source, env));
  }

  /** Who counts the acknowledgements of a commit, if that is needed. */
  protected counterOf({ coordinator }: ParticipantState, _source: Address, _env: Env): Address | undefined {
    return coordinator;
  }

  /** CT1 to CT3, CT5. Answers a peer in doubt. */
  protected onInquire(state: ParticipantState, source: Address, { attempt, early }: Inquire): Step {
    const { phase, memory } = state;
    if (phase === "working" && memory === "unseen" && !early) return say.givenUp(state, source, attempt);
    if (phase === "working" && memory !== "unseen") return still(state, cannotRecall(state, source));
    const knows = phase !== "working" && phase !== "prepared" && state.attempt === attempt;
    return still(state, knows ? say.tell(state, source, phase) : undecided(state, source));
  }

  /** CT1 to CT4. Asks all that may know the outcome, and again after a while. */
  #inquire(state: ParticipantState, env: Env): Step {
    return still({ ...state, inquireAt: env.now + env.settings.inquireAfterMs }, ...this.inquiries(state, env));
  }

  /** The questions of a participant in doubt. */
  inquiries(state: ParticipantState, env: Env): Outgoing[] {
    const peers = state.participants.filter((node) => node !== env.self);
    const early = say.hasTime(state, env) && ({ early: true } as const);
    const toPeers = peers.map((peer) => say.inquiry(state, peer, { role: "participant", ...early }));
    return [say.inquiry(state, state.coordinator, { role: "coordinator" }), ...toPeers];
  }
}
