/**
 * Commit by votes: two-phase commit without a coordinator, for ids under which a client asks only once.
 *
 * The client counts the promises (`vote-count.ts`). One in doubt asks the coordinator of the id. That one has no record, so it asks
 * all replicas, and records what it finds, since the client may give up yet.
 */

import { objectionToDeciding } from "../../disk-space.js";
import type { Ask, Decide, Force, Inquire, Message, Prepare, VoteReport } from "../../message.js";
import { isTimeOrdered } from "../../outcomes/forgotten-ids.js";
import {
  cannotRecall,
  type Env,
  mayHaveRunBefore,
  type Outgoing,
  orderedAbort,
  still,
  undecided,
  withClient,
} from "../../protocol.js";
import { aboveLostProposal } from "../../reads/positions.js";
import type { Address, NodeId, Position, Why } from "../../transaction.js";
import type { Ballot } from "../../vote.js";
import { abort, decide } from "../coordinator.js";
import * as say from "../coordinator-state.js";
import { type Client, type CoordinatorState, changed, type Step } from "../coordinator-state.js";
import { Participant } from "../participant.js";
import { inquiry, type Kept, type ParticipantState, vote } from "../participant-state.js";
import { CarefulCoordinator } from "./careful-coordinator.js";
import { castJointBallot } from "./joint-ballot.js";
import { COUNTED, counted } from "./vote-count.js";

/** A coordinator that forgets outcomes sooner does not know in time which of them it has lost (VOTE4). */
export const REMEMBERED_LEAST = 1000;

const UNCOUNTED: Why = {
  code: "abandoned",
  detail: "the client that coordinated the transaction did not report the outcome",
};

/** The part of a promise in doubt that a coordinator is told. */
type Promised = { attempt: number; position?: Position };

/** A coordinator that leads, and settles what clients leave open. */
export class SettlingCoordinator extends CarefulCoordinator {
  /** VOTE6, ONE6. A client may have counted votes under a ULID, and an only replica may have committed any id. */
  protected override mayHaveRun({ txn, isFresh }: CoordinatorId, { replicas, view, wasAlone }: Env): boolean {
    return !isFresh && (isTimeOrdered(txn) || wasAlone === true) && replicas.length > 1 && view === undefined;
  }

  protected override asking(state: CoordinatorState, { replicas, now: at }: Env): CoordinatorState {
    const about = { attempt: COUNTED, participants: replicas, silent: replicas, yes: say.NOBODY, position: 0, at };
    return changed(state, { phase: "gathering", ...about });
  }

  /** POS9. A replica that has answered may have committed since, at the client's position. So a raise voids the answers. */
  protected override onMessage(state: CoordinatorState, source: Address, body: Message, env: Env): Step {
    if (body.kind === "force") return isStranded(state) ? obey(state, body, env) : still(state);
    if (body.kind !== "enroll" || state.phase !== "gathering") return super.onMessage(state, source, body, env);
    return this.askAgain(changed(state, { silent: state.participants, yes: say.NOBODY }), UNCOUNTED, env);
  }

  /** VOTE2. Records an abort for a client that has given up, if this coordinator remembers all that it has decided. */
  protected override onAsk(state: CoordinatorState, client: Client, ask: Ask, env: Env): Step {
    const { phase, memory, clients } = state;
    const isOpen = (phase === "gathering" || phase === "blank") && memory === "unseen";
    if (!ask.gaveUp || !isOpen) return super.onAsk(state, client, ask, env);
    const lack = objectionToDeciding(env);
    if (lack) return still(state, say.refused(state, client, lack, env));
    const waiting = changed(state, { clients: withClient(clients, client) });
    // VOTE12. An earlier epoch may have committed the transaction, on a disk that has gone back in time since.
    if (ask.epoch !== undefined && ask.epoch !== env.epoch)
      return phase === "gathering" ? still(waiting) : this.askAgain(this.asking(waiting, env), ask.gaveUp, env);
    return abort(changed(waiting, { phase: "gathering", attempt: COUNTED, at: env.now }), ask.gaveUp, true);
  }

  protected override onVote(state: CoordinatorState, voter: NodeId, ballot: VoteReport, env: Env): Step {
    // This answers a claim that has ended under VOTE4. The replica asks again after its timeout, so the two do not spin.
    if (state.phase === "blank" && ballot.attempt === COUNTED) return still(state);
    if (isInDoubt(state, ballot)) return this.#settle(state, ballot, env);
    return state.phase === "gathering"
      ? this.#onPromise(state, voter, ballot, env)
      : super.onVote(state, voter, ballot, env);
  }

  protected override onInquire(state: CoordinatorState, source: Address, question: Inquire, env: Env): Step {
    if (isInDoubt(state, question)) return this.#settle(state, question, env);
    if (state.phase !== "gathering") return super.onInquire(state, source, question, env);
    return question.attempt === COUNTED
      ? still(state, undecided(state, source))
      : giveUpBoth(state, source, question.attempt);
  }

  /** VOTE13. A crash could lose an abort that was not forced, and the votes for the client could then still add up to a commit. */
  protected override tell(state: CoordinatorState, target: Address, attempt: number, env: Env): Step {
    if (attempt !== COUNTED || state.phase !== "aborted") return super.tell(state, target, attempt, env);
    // ID1. Releases up to 0.9.0 have logged this refusal of a repeated send, although the first send may have committed.
    if (state.attempt !== COUNTED && state.why?.code === "expired") return still(state, cannotRecall(state, target));
    return still(state, { ...say.answer(state, target, attempt), rests: true });
  }

  /** HEU5. A late decision of the client can still end a stranded transaction, and a replica's answer then shows that. */
  protected override onAlarm(state: CoordinatorState, env: Env): Step {
    const asked = isStranded(state) ? env.replicas : [];
    return say.also(super.onAlarm(state, env), ...asked.map((target) => ({ target, body: say.claimOf(state, env) })));
  }

  /** VOTE3. Begins to ask all replicas, since one is in doubt about this promise. */
  #settle(state: CoordinatorState, { position = 0 }: Promised, env: Env): Step {
    return this.askAgain(changed(this.asking(state, env), { position }), UNCOUNTED, env);
  }

  /** VOTE3. Counts what a replica has promised. */
  #onPromise(state: CoordinatorState, voter: NodeId, ballot: VoteReport, env: Env): Step {
    const { vote, why = say.PRESUMED, attempt } = ballot;
    // VOTE4, ID1. The id may have committed there, so a replica that is in doubt must search the data of the others.
    if (vote === "no" && mayHaveRunBefore(why)) {
      const inDoubt = state.position > 0 ? env.replicas.filter((node) => node !== voter) : [];
      return say.also(say.forgotten(state, why), ...inDoubt.map((node) => cannotRecall(state, node)));
    }
    if (!state.silent.includes(voter)) return still(state);
    if (vote === "no") return state.memory === "expired" ? still(state) : abort(state, why, true);
    if (attempt !== COUNTED) return giveUpBoth(state, voter, attempt);
    const [known, answers] = say.recall(state, ballot, env);
    const promised = changed(known, counted(known, voter, ballot));
    // VOTE4. It may have forgotten that it has recorded an abort.
    const isCommitted = promised.silent.length === 0 && promised.memory === "unseen";
    if (!isCommitted) return say.also(still(promised), ...answers);
    return say.also(commitPrepared(promised, env), ...answers);
  }

  /** VOTE3. One replica knows how it ended. All replicas have prepared a commit, and all have to acknowledge it. */
  protected override onDecide(state: CoordinatorState, said: Decide, env: Env): Step {
    const { phase } = state;
    const isGathering = phase === "gathering";
    if (said.outcome === "aborted" && (isGathering || phase === "working"))
      return abort(state, said.why ?? say.PRESUMED, isGathering);
    if (!isGathering) return super.onDecide(state, said, env);
    const [known, answers] = say.recall(state, said, env);
    const ended = changed(known, { attempt: said.attempt, position: said.position ?? 0, yes: env.replicas });
    return say.also(decide(ended, env), ...answers);
  }
}

type CoordinatorId = Pick<CoordinatorState, "txn" | "isFresh">;

function commitPrepared(state: CoordinatorState, env: Env): Step {
  return decide(changed(state, { position: aboveLostProposal(state.position, env.floor ?? 0) }), env);
}

/** HEU5. Whether all replicas have prepared, and this coordinator may have forgotten an abort. */
function isStranded({ phase, silent }: CoordinatorState): boolean {
  return phase === "gathering" && silent.length === 0;
}

function obey(state: CoordinatorState, order: Force, env: Env): Step {
  return order.outcome === "committed" ? commitPrepared(state, env) : abort(state, orderedAbort(order), true);
}

/** VOTE3, VOTE6. Whether only the replicas can tell, also if this coordinator has been asked to run the id again. */
function isInDoubt({ phase }: CoordinatorState, { attempt }: Promised): boolean {
  return (phase === "blank" || phase === "working" || phase === "asking") && attempt === COUNTED;
}

/** VOTE6. This replica has made another promise than the one in question, and it makes only one: neither can commit. */
function giveUpBoth(state: CoordinatorState, voter: NodeId, attempt: number): Step {
  const [aborted, output] = abort(state, state.why ?? say.PRESUMED, true);
  return say.also([aborted, output], say.answer(aborted, voter, attempt));
}

/** A participant whose client counts the votes. */
export class CountedParticipant extends Participant {
  protected override judge(prepare: Prepare, env: Env): Ballot {
    return prepare.parts ? castJointBallot(prepare, prepare.parts, env) : super.judge(prepare, env);
  }

  protected override kept(coordinator: NodeId, { way, settler = coordinator, fingerprint }: Prepare): Kept {
    return { coordinator: settler, ...(way && { way }), ...(fingerprint !== undefined && { fingerprint }) };
  }

  /** The client waits for no acknowledgement. */
  protected override counterOf({ coordinator }: ParticipantState, source: Address, _env: Env): Address | undefined {
    return source === coordinator ? coordinator : undefined;
  }

  override inquiries(state: ParticipantState, env: Env): Outgoing[] {
    const { coordinator, position } = state;
    const [, ...toPeers] = super.inquiries(state, env);
    return [inquiry(state, coordinator, { role: "coordinator", position }), ...toPeers];
  }
}

type Told = Pick<ParticipantState, "txn" | "attempt" | "position" | "fingerprint">;

/** VOTE3, VOTE6. Tells a promise, with the hash of what was asked for, to a coordinator that does not know of it. */
export function promiseOf({ position, fingerprint, ...asked }: Told, target: NodeId): Outgoing {
  return vote(target, asked, "yes", { position, ...(fingerprint !== undefined && { fingerprint }) });
}
