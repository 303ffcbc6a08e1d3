/**
 * A store decides: a database that cannot promise commits its own work together with a row that says so.
 *
 * The client counts the promises, and then commits there. A replica in doubt asks the programs that have the store. No node has a
 * record of the decision, so no coordinator can say or change how it ends.
 */

import type { Decide } from "../../message.js";
import { type Env, type Outgoing, still } from "../../protocol.js";
import type { Address } from "../../transaction.js";
import { ack, inquiry, type ParticipantState, type Step } from "../participant-state.js";
import { CountedParticipant } from "./by-votes.js";

/** A participant whose client commits in a store. Its coordinator is that store. */
export class StoreParticipant extends CountedParticipant {
  /** STORE4. One that has joined since, or begins again without its log, has promised nothing. */
  protected override onDecide(state: ParticipantState, source: Address, decide: Decide, env: Env): Step {
    const isStranger = state.phase === "working" && decide.outcome === "committed";
    return isStranger ? still(state, ack(source, state.txn)) : super.onDecide(state, source, decide, env);
  }

  protected override counterOf(_state: ParticipantState, _source: Address, { judge }: Env): Address | undefined {
    return judge;
  }

  /** STORE3. */
  override inquiries(state: ParticipantState, env: Env): Outgoing[] {
    const { coordinator: decider, position } = state;
    const [, ...toPeers] = super.inquiries(state, env);
    const toPrograms =
      env.judge === undefined ? [] : [inquiry(state, env.judge, { role: "coordinator", position, decider })];
    return [...toPrograms, ...toPeers];
  }
}
