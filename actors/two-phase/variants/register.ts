/**
 * The register of decisions: two-phase commit that does not block, since the decision is neither its coordinator's nor a
 * participant's. The first claim for a transaction stands, and each later one is answered with it (REG2).
 *
 * The coordinator asks it to commit before it tells anybody, and obeys an abort (REG1, REG2). After a restart it asks again,
 * and presumes nothing (REG4). A participant in doubt does not wait for ever: it asks there to abort (REG3).
 */

import type { Ask, Claim, Decide, Message, Prepare } from "../../message.js";
import { decisionFrom, type Env, type Outgoing, still, undecided, withClient } from "../../protocol.js";
import type { Claimed } from "../../record.js";
import type { Address, NodeId, Why } from "../../transaction.js";
import { abort, Coordinator, decide } from "../coordinator.js";
import * as leading from "../coordinator-state.js";
import { type Client, type CoordinatorState, changed } from "../coordinator-state.js";
import { Participant } from "../participant.js";
import { hasTime, type Kept, type ParticipantState, type Step, untilOf } from "../participant-state.js";

/** The address of the register. It is part of the wire format. */
export const REGISTER: Address = "register";

/** The answer to a claim, when `first` was found at the register. */
export function standing(first: Claim | undefined, claim: Claim): Decide {
  const { txn, role } = claim;
  const stands = first ?? claim;
  // An abort binds the id, whichever attempt it was.
  const { attempt } = stands.outcome === "committed" ? stands : claim;
  return { ...decisionFrom({ ...stands, txn, attempt }), ...(role && { role }) };
}

/** A coordinator whose decisions stand at a register. */
export class ClaimingCoordinator extends Coordinator {
  protected override onMessage(state: CoordinatorState, source: Address, body: Message, env: Env): leading.Step {
    return body.kind === "decide" && source === env.register
      ? this.#onDecide(state, body, env)
      : super.onMessage(state, source, body, env);
  }

  protected override onAsk(state: CoordinatorState, client: Client, ask: Ask, env: Env): leading.Step {
    if (state.phase !== "asking") return super.onAsk(state, client, ask, env);
    return still(changed(state, { clients: withClient(state.clients, client) }));
  }

  /** REG1. The wish to commit is durable before the register is asked, so that it is asked again after a crash. */
  protected override commit(state: CoordinatorState, env: Env): leading.Step {
    if (state.yes.length === 0) return super.commit(state, env);
    const { txn, attempt, position, yes, fingerprint, at } = state;
    const participants = [...yes];
    const record: Claimed = { kind: "claimed", txn, attempt, position, participants, fingerprint, at };
    const claimed = changed(leading.apply(state, record), { clients: state.clients });
    const [asking, { messages }] = this.#ask(claimed, env);
    return [asking, { records: [{ record, forced: true }], writes: [], messages }];
  }

  /** REG4. Presumes nothing of what it does not know. */
  protected override giveUp(state: CoordinatorState, why: Why, env: Env): leading.Step {
    return state.phase === "blank" ? this.#ask(changed(state, { phase: "asking", why }), env) : abort(state, why);
  }

  protected override onAlarm(state: CoordinatorState, env: Env): leading.Step {
    if (state.phase !== "asking") return super.onAlarm(state, env);
    return this.#ask(changed(state, { why: state.why ?? leading.lateIn(state) }), env);
  }

  /** REG4. No record means nothing. */
  protected override tell(state: CoordinatorState, target: Address, attempt: number, env: Env): leading.Step {
    const isOpen = state.phase === "asking" || state.phase === "blank";
    return isOpen ? still(state, undecided(state, target)) : super.tell(state, target, attempt, env);
  }

  protected override onAck(state: CoordinatorState, source: Address, env: Env): leading.Step {
    const step = super.onAck(state, source, env);
    return step[1].records.length > 0 ? releasing(step, env) : step;
  }

  #ask(state: CoordinatorState, env: Env): leading.Step {
    const { txn, attempt, position, yes, why = leading.PRESUMED } = state;
    const about = { kind: "claim", txn, attempt, coordinator: env.self, role: "coordinator" } as const;
    const wish =
      yes.length > 0 ? ({ outcome: "committed", position } as const) : ({ outcome: "aborted", why } as const);
    const asking = changed(state, { alarmAt: env.now + env.settings.resendAfterMs });
    return still(asking, { target: env.register ?? REGISTER, body: { ...about, ...wish } });
  }

  /** REG2. Obeys what stands at the register. An entry that is no news here may go (REG5). */
  #onDecide(state: CoordinatorState, said: Decide, env: Env): leading.Step {
    const { outcome, attempt, position = 0, why = leading.PRESUMED } = said;
    if (state.phase === "asking") {
      // The decision is on disk there.
      if (outcome === "committed") return decide(changed(state, { attempt, position }), env, false);
      return releasing(abort(state, why), env);
    }
    // A commit of which only the register knew may be news to participants.
    const isKnown = outcome === "aborted" || state.fingerprint !== leading.UNKNOWN;
    const isNews = leading.stage(state) === "open" || !isKnown;
    return isNews ? still(state) : releasing(still(state), env);
  }
}

/** REG5. Lets the entry go once the outcome is on disk. */
function releasing(step: leading.Step, { register: target = REGISTER }: Env): leading.Step {
  return leading.also(step, { target, body: { kind: "ack", txn: step[0].txn }, rests: "long" });
}

/** A participant that asks the register when its coordinator has failed or is late. */
export class ClaimingParticipant extends Participant {
  protected override onMessage(state: ParticipantState, source: Address, body: Message, env: Env): Step {
    if (source !== env.register) return super.onMessage(state, source, body, env);
    // A late answer of the register: its entry may have gone since (REG5).
    if (state.phase !== "prepared") return still(state);
    // REG5: the register has not taken a claim that may have come late.
    return body.kind === "undecided"
      ? still(state, ...claimsOf(state, env))
      : super.onMessage(state, source, body, env);
  }

  protected override kept(coordinator: NodeId, prepare: Prepare, env: Env): Kept {
    return { coordinator, way: "register", until: untilOf(prepare, env) };
  }

  override inquiries(state: ParticipantState, env: Env): Outgoing[] {
    return [...super.inquiries(state, env), ...claimsOf(state, env)];
  }
}

/** REG3. Gives up at the register, unless the coordinator has time. The answer is what stands there. */
function claimsOf(state: ParticipantState, env: Env): Outgoing[] {
  const { txn, attempt, coordinator } = state;
  const { self, register } = env;
  if (register === undefined || hasTime(state, env)) return [];
  const why: Why = { code: "abandoned", node: self, detail: `${coordinator} did not decide in time` };
  return [{ target: register, body: { kind: "claim", txn, attempt, coordinator, outcome: "aborted", why } }];
}
