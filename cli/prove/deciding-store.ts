/** A store that decides, and the programs that have it, for simulated clusters: one of them answers each question (STORE3). */

import type { Claim, Decide, Message } from "../../actors/message.js";
import type { Outgoing } from "../../actors/protocol.js";
import type { Address, NodeId } from "../../actors/transaction.js";
import { PRESUMED } from "../../actors/two-phase/coordinator-state.js";
import { standing } from "../../actors/two-phase/variants/register.js";
import { decisionAt } from "../../actors/two-phase/variants/vote-count.js";

/** What a message wants written in the store, if nothing stands there. What a participant asks about is ruled out. */
export function claimIn(source: Address, body: Message): Claim | undefined {
  if (body.kind === "claim") return body;
  if (body.kind !== "inquire") return undefined;
  return { kind: "claim", txn: body.txn, attempt: body.attempt, coordinator: source, outcome: "aborted" };
}

/** Tells all replicas what stands there, and its client: `attempt` is the number of its question. */
export function answersTo(
  claim: Claim,
  first: Claim | undefined,
  source: Address,
  replicas: readonly NodeId[],
): Outgoing[] {
  const { txn, outcome, position }: Decide = standing(first, claim);
  const told = replicas.map((target) => ({ target, body: decisionAt(txn, position) }));
  if (replicas.includes(source)) return told;
  const where = position !== undefined && { position };
  const stands = outcome === "committed" ? { state: outcome, ...where } : ({ state: outcome, why: PRESUMED } as const);
  return [...told, { target: source, body: { kind: "outcome", request: claim.attempt, txn, standing: stands } }];
}
