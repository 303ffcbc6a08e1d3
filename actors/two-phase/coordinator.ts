/**
 * Two-phase commit with presumed abort (Mohan, Lindsay, Obermarck 1986, "R*"): the coordinator. A commit needs every vote.
 *
 * 1. `begin`: register, ask every replica to `prepare`. Nothing is recorded yet (PA1).
 * 2. All vote yes: force `decided committed`, then tell the participants and the client (PA2). All vote read: committed,
 *    nobody is told. A no, or one is down or late: aborted, not forced (PA3).
 * 3. All have acknowledged: `ended`, not forced (PA4).
 *
 * A restart sends the logged decision again: a `decided committed` without `ended` is sent until it is acknowledged. A
 * transaction that is neither in flight nor recorded is aborted, and only this role may presume so (PA5): a commit is
 * forgotten only after all that could be in doubt have acknowledged it. Other ways to a decision change parts of this page (`variants/ways.ts`).
 */

import { objectionToDeciding } from "../disk-space.js";
import type { Ask, Begin, Inquire, Message, VoteReport } from "../message.js";
import { type Env, type Event, mayHaveRunBefore, still, undecided, withClient } from "../protocol.js";
import type { Append, Decided, Ended } from "../record.js";
import type { Address, NodeId, Why } from "../transaction.js";
import * as say from "./coordinator-state.js";
import { apply, type Client, type CoordinatorState, changed, type Step } from "./coordinator-state.js";
import { counted, prepareOf } from "./variants/vote-count.js";

export class Coordinator {
  step(state: CoordinatorState, event: Event, env: Env): Step {
    if (event.kind === "message") return this.onMessage(state, event.source, event.body, env);
    if (event.kind === "peer")
      return event.up ? this.onPeerUp(state, event.node, env) : this.onPeerDown(state, event.node, env);
    return state.alarmAt === undefined || env.now < state.alarmAt ? still(state) : this.onAlarm(state, env);
  }

  protected onMessage(state: CoordinatorState, source: Address, body: Message, env: Env): Step {
    switch (body.kind) {
      case "begin":
        return this.onBegin(state, { address: source, request: body.request }, body, env);
      case "ask":
        return this.onAsk(state, { address: source, request: body.request }, body, env);
      case "vote":
        return this.onVote(state, source, body, env);
      case "ack":
        return this.onAck(state, source, env);
      case "inquire":
        return this.onInquire(state, source, body, env);
      default:
        return still(state);
    }
  }

  /** PA1. Asks every replica for its vote. */
  protected onBegin(state: CoordinatorState, client: Client, begin: Begin, env: Env): Step {
    if (state.phase !== "blank") return this.#onRepeated(state, client, begin, env);
    if (state.memory === "expired") return still(state, say.refused(state, client, { code: "expired" }, env));
    const working = say.begun(state, client, begin, env);
    const down = say.downOf(env);
    if (down) return abort(working, down);
    // An abort would be a record that has no room either.
    const lack = objectionToDeciding(env);
    if (lack) return still(state, say.refused(state, client, lack, env));
    return this.prepare(working, begin, env);
  }

  protected prepare(state: CoordinatorState, begin: Begin, env: Env): Step {
    const body = prepareOf(begin, env.replicas, env.epoch, env.date);
    // MEM8. A log that is rebuilt from the replicas must still tell a repeated request from another one under the same id.
    body.fingerprint = state.fingerprint;
    return still(state, ...env.replicas.map((target) => ({ target, body })));
  }

  /** A repeated request joins the first one, and may ask for more (PA10). Another request under the same id is refused. */
  #onRepeated(state: CoordinatorState, client: Client, begin: Begin, env: Env): Step {
    const same = say.joined(state, client, begin);
    if (!same) return still(state, say.refused(state, client, { code: "id-reused" }, env));
    if (!say.isUndecided(state)) return still(state, say.report(state, client));
    return begin.firstPhase ? still(same) : this.decideIfAllVoted(changed(same, { isHeld: false }), env);
  }

  /** Answers how a transaction ended. With `settle`, an unseen one is aborted for good, so that the answer stays true. */
  protected onAsk(state: CoordinatorState, client: Client, { settle }: Ask, env: Env): Step {
    const waiting = changed(state, { clients: withClient(state.clients, client) });
    if (settle && state.phase === "working" && state.isHeld) return this.giveUp(waiting, say.NOT_LET, env);
    if (!settle || state.phase !== "blank" || state.memory !== "unseen") return still(state, say.report(state, client));
    const asked = changed(waiting, { attempt: env.epoch, at: env.date });
    return this.giveUp(asked, { ...say.RESTARTED, node: env.self }, env);
  }

  protected onVote(state: CoordinatorState, voter: NodeId, ballot: VoteReport, env: Env): Step {
    const isAwaited = state.phase === "working" && ballot.attempt === env.epoch;
    // Only one that has promised needs to hear the outcome.
    if (!isAwaited && ballot.vote === "yes") return this.tell(state, voter, ballot.attempt, env);
    if (!isAwaited || !state.silent.includes(voter)) return still(state);
    if (ballot.vote === "no") {
      const { why = say.unavailable(voter, "voted no") } = ballot;
      // A fresh id that is refused as old comes from a slow clock.
      return state.isFresh && why.code === "expired" ? abort(state, why) : onNo(state, why);
    }
    return this.decideIfAllVoted(changed(state, counted(state, voter, ballot)), env);
  }

  /** PA10. Commits when there is nobody to wait for, neither a participant nor the client. */
  protected decideIfAllVoted(state: CoordinatorState, env: Env): Step {
    const isReady = state.phase === "working" && state.silent.length === 0 && !state.isHeld;
    return isReady ? this.commit(state, env) : still(state);
  }

  protected commit(state: CoordinatorState, env: Env): Step {
    return decide(state, env);
  }

  /** PA4. Counts an acknowledgement. */
  protected onAck(state: CoordinatorState, source: Address, _env: Env): Step {
    if (!state.unacked.includes(source)) return still(state);
    const unacked = state.unacked.filter((node) => node !== source);
    return unacked.length > 0 ? still(changed(state, { unacked })) : end(state);
  }

  protected onInquire(state: CoordinatorState, source: Address, { attempt }: Inquire, env: Env): Step {
    const isRunning = state.phase === "working" && attempt === env.epoch;
    return isRunning ? still(state, undecided(state, source)) : this.tell(state, source, attempt, env);
  }

  /** PA5. Tells a participant in doubt the outcome. */
  protected tell(state: CoordinatorState, target: Address, attempt: number, _env: Env): Step {
    return still(state, say.answer(state, target, attempt));
  }

  /** Gives up when a participant goes down before its vote. One that has voted has promised. */
  protected onPeerDown(state: CoordinatorState, node: NodeId, env: Env): Step {
    if (state.phase !== "working" || !state.silent.includes(node)) return still(state);
    return this.giveUp(state, say.unavailable(node, `${node} went down before it voted`), env);
  }

  protected onPeerUp(state: CoordinatorState, node: NodeId, _env: Env): Step {
    return state.unacked.includes(node) ? still(state, say.answer(state, node, state.attempt)) : still(state);
  }

  protected onAlarm(state: CoordinatorState, env: Env): Step {
    if (state.phase === "working") return this.giveUp(state, say.lateIn(state), env);
    return resend(changed(state, { alarmAt: env.now + env.settings.resendAfterMs }), state.unacked);
  }

  /** Gives up a transaction of which votes are missing, or of which it knows nothing. */
  protected giveUp(state: CoordinatorState, why: Why, _env: Env): Step {
    return abort(state, why);
  }
}

/** PA2. Decides to commit. The decision is durable before any message names it, unless it is on disk elsewhere. */
export function decide(state: CoordinatorState, { settings, now, nodes }: Env, forced = true): Step {
  // MEM1. A replica that has left since its vote owes no acknowledgement.
  const yes = state.yes.filter((node) => nodes.includes(node));
  if (yes.length === 0) return end(state);
  const { txn, attempt, position, fingerprint, at } = state;
  const [outcome, participants] = ["committed" as const, [...yes]];
  const record: Decided = { kind: "decided", txn, attempt, outcome, position, participants, fingerprint, at };
  const decided = changed(apply(state, record), { alarmAt: now + settings.resendAfterMs });
  return finish(state, decided, { record, forced }, yes);
}

/** PA3. Aborts. Only yes voters are told, and they need not acknowledge: what they miss is presumed. */
export function abort(state: CoordinatorState, why: Why, forced = false): Step {
  const { txn, attempt, fingerprint, at } = state;
  const record: Decided = { kind: "decided", txn, attempt, outcome: "aborted", why, participants: [], fingerprint, at };
  return finish(state, apply(state, record), { record, forced }, state.yes);
}

/** ID1. Aborts, unless the no means that the id may have run before. Only this attempt ends then, and nothing is logged. */
export function onNo(state: CoordinatorState, why: Why): Step {
  if (!mayHaveRunBefore(why)) return abort(state, why);
  const withdrawn = say.blank(state.txn, state.memory);
  return say.also(say.forgotten(state, why), ...state.yes.map((node) => say.answer(withdrawn, node, state.attempt)));
}

function end(state: CoordinatorState): Step {
  const { txn, attempt, position, fingerprint } = state;
  const where = position > 0 && { position };
  const record: Ended = { kind: "ended", txn, attempt, outcome: "committed", ...where, fingerprint };
  return finish(state, apply(state, record), { record, forced: false }, []);
}

function finish(before: CoordinatorState, after: CoordinatorState, append: Append, told: readonly NodeId[]): Step {
  const replies = before.clients.map((client) => say.report(after, client));
  const [, { messages }] = resend(after, told);
  return [after, { records: [append], writes: [], messages: [...messages, ...replies] }];
}

function resend(state: CoordinatorState, targets: readonly NodeId[]): Step {
  return still(state, ...targets.map((target) => say.answer(state, target, state.attempt)));
}
