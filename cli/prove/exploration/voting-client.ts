/** Counts the votes that are on their way to a client, and is the client of a transaction that a database decides (STORE1). */

import type { NodeId, TxnId, Why } from "../../../actors/transaction.js";
import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import {
  COUNTED,
  type Count,
  type Counted,
  counted,
  decisionOf,
  isComplete,
  requestOf,
} from "../../../actors/two-phase/variants/vote-count.js";
import type { Happening } from "./actor.js";
import { type Cast, CLIENT, letter, TOLD } from "./cast.js";

export type ClientDeed = { on: -1; does: "commit" | "give-up"; txn: TxnId };

/** A deed, what is told with it, and the letters that it sends. */
type Said = { deed: ClientDeed; bit: number; letters: Happening[] };

export const GIVEN_UP: Why = { code: "unavailable", detail: "a vote was late" };

/** The letters with which it asks all replicas. */
export function requests(asked: Counted, replicas: readonly NodeId[], settler: NodeId): Happening[] {
  const prepare = requestOf(asked, replicas, settler, 0);
  return replicas.map((node) => letter(CLIENT, node, prepare));
}

/** All that the client of a deciding database may do next about a transaction. */
export function deedsOf(
  cast: Cast,
  { told, possible }: { told: number; possible: readonly number[] },
  txn: TxnId,
  settler: NodeId,
): Said[] {
  const { replicas } = cast.play;
  const about = (does: ClientDeed["does"]) => ({ on: -1, does, txn }) as const;
  const count = countOf(cast, possible, txn);
  const claim = claimOf(count, settler);
  // Whether it has committed in the store is known only there.
  if (cast.wasTold(told, txn, TOLD.givenUp) || possible.includes(cast.happeningNumber(claim))) return [];
  const letters = replicas.map((node) => letter(CLIENT, node, decisionOf(count, GIVEN_UP)));
  const givesUp = { deed: about("give-up"), bit: TOLD.givenUp | TOLD.aborted, letters };
  return isComplete(count, replicas) ? [givesUp, { deed: about("commit"), bit: 0, letters: [claim] }] : [givesUp];
}

/** STORE2. It commits in the store. */
function claimOf({ txn, position }: Count, coordinator: NodeId): Happening {
  return letter(CLIENT, REGISTER, {
    kind: "claim",
    txn,
    attempt: COUNTED,
    coordinator,
    outcome: "committed",
    position,
  });
}

export function countOf(cast: Cast, possible: readonly number[], txn: TxnId): Count {
  const start: Count = { txn, silent: cast.play.replicas, yes: [], position: 0 };
  return possible.reduce((count, number) => {
    const sent = cast.happening(number);
    if (sent.kind !== "letter" || sent.target !== CLIENT || sent.body.kind !== "vote" || sent.body.txn !== txn)
      return count;
    const isCounted = sent.body.vote !== "no" && count.silent.includes(sent.source);
    return isCounted ? counted(count, sent.source, sent.body) : count;
  }, start);
}
