/**
 * A coordinator that presumes no abort of an id that may have run without it: its client has counted the votes, or the only
 * replica has decided alone. It has the replicas rule the id out, and obeys one that knows how it ended (ONE3, VOTE3).
 */

import type { Ask, Begin, Decide, Message } from "../../message.js";
import { type Env, still, withClient } from "../../protocol.js";
import type { Address, NodeId, Why } from "../../transaction.js";
import { abort, Coordinator } from "../coordinator.js";
import * as say from "../coordinator-state.js";
import { type Client, type CoordinatorState, changed, type Step } from "../coordinator-state.js";

export abstract class CarefulCoordinator extends Coordinator {
  /** Whether this id may have run without it. */
  protected abstract mayHaveRun(id: Pick<CoordinatorState, "txn" | "isFresh">, env: Env): boolean;
  /** The state in which it asks all replicas. */
  protected abstract asking(state: CoordinatorState, env: Env): CoordinatorState;

  protected override onMessage(state: CoordinatorState, source: Address, body: Message, env: Env): Step {
    return body.kind === "decide" ? this.onDecide(state, body, env) : super.onMessage(state, source, body, env);
  }

  protected override onBegin(state: CoordinatorState, client: Client, begin: Begin, env: Env): Step {
    const isNew = state.phase === "blank" && state.memory !== "expired";
    const id = { txn: state.txn, isFresh: begin.fresh === true };
    const down = isNew && this.mayHaveRun(id, env) && say.downOf(env);
    return down ? still(state, say.report(state, client, down)) : super.onBegin(state, client, begin, env);
  }

  /** An answer that was given before a crash stays true: the client waits for it. */
  protected override onAsk(state: CoordinatorState, client: Client, ask: Ask, env: Env): Step {
    if (!isAsking(state)) return super.onAsk(state, client, ask, env);
    return still(changed(state, { clients: withClient(state.clients, client) }));
  }

  protected override onPeerUp(state: CoordinatorState, node: NodeId, env: Env): Step {
    if (!isAsking(state)) return super.onPeerUp(state, node, env);
    if (!state.silent.includes(node)) return still(state);
    return this.askAgain(state, say.unavailable(node, `${node} went down before it decided`), env);
  }

  protected override onAlarm(state: CoordinatorState, env: Env): Step {
    if (!isAsking(state)) return super.onAlarm(state, env);
    return this.askAgain(state, say.lateIn(state), env);
  }

  /** One that has voted here has not run the id before. */
  protected override giveUp(state: CoordinatorState, why: Why, env: Env): Step {
    const isNew = state.silent.length < state.participants.length || !this.mayHaveRun(state, env);
    return isNew ? abort(state, why) : this.askAgain(this.asking(state, env), why, env);
  }

  /** Asks those that have not answered to rule it out, and again after a while. */
  protected askAgain(state: CoordinatorState, late: Why, env: Env): Step {
    const { silent, why = late } = state;
    const asking = changed(state, { why, alarmAt: env.now + env.settings.resendAfterMs });
    return still(asking, ...silent.map((target) => ({ target, body: say.claimOf(asking, env) })));
  }

  /** ONE3. Tells what stands at a replica, and keeps no record of a commit there. */
  protected onDecide(state: CoordinatorState, said: Decide, env: Env): Step {
    if (!say.isUndecided(state)) return still(state);
    const { outcome, position = 0, why, fingerprint } = said;
    const known: CoordinatorState = changed(state, { phase: outcome, position, why });
    const answer = (client: Client) =>
      say.isOther(state, said) ? say.refused(known, client, { code: "id-reused" }, env) : say.report(known, client);
    const replies = state.clients.map((client) => ({ ...answer(client), rests: false }));
    if (outcome === "committed") return still(say.blank(state.txn, "unseen"), ...replies);
    const about = { clients: say.NOBODY, fingerprint: fingerprint ?? state.fingerprint };
    return say.also(abort(changed(state, about), why ?? say.PRESUMED), ...replies);
  }
}

function isAsking({ phase }: CoordinatorState): boolean {
  return phase === "asking" || phase === "gathering";
}
