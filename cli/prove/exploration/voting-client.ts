/**
 * The client of commits by votes (VOTE1). What it does follows from the votes that are on their way to it, so it needs no state
 * but what it has said: that it commits, or that it has given up.
 */

import type { Message } from "../../../actors/message.js";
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

/** `abort`: it tells those that have promised, once the coordinator has recorded the abort. `send` and `repeat` reach a server. */
export type ClientDeed = { on: -1; does: "commit" | "give-up" | "abort" | "send" | "repeat"; txn: TxnId };

/** A deed, what is told with it, and the letters that it sends. */
export type Said = { deed: ClientDeed; bit: number; letters: Happening[] };

const GIVEN_UP: Why = { code: "unavailable", detail: "a vote was late" };

/** The letters with which it asks all replicas. */
export function requests(asked: Counted, replicas: readonly NodeId[], settler: NodeId): Happening[] {
  const prepare = requestOf(asked, replicas, settler, 0);
  return replicas.map((node) => letter(CLIENT, node, prepare));
}

/**
 * All that it may do next about a transaction. `again`: what it sends once it has said how that ended, and of a whole once the
 * coordinator has said so, too (JOINT4).
 */
export function deedsOf(
  cast: Cast,
  { told, possible }: { told: number; possible: readonly number[] },
  txn: TxnId,
  settler: NodeId,
  again: readonly Happening[] = [],
  isWhole = false,
): Said[] {
  const was = (bit: number) => cast.wasTold(told, txn, bit);
  const { replicas } = cast.play;
  const about = (does: ClientDeed["does"]) => ({ on: -1, does, txn }) as const;
  const tell = (body: Message) => replicas.map((node) => letter(CLIENT, node, body));
  const count = countOf(cast, possible, txn);
  if (cast.play.decides) {
    const claim = claimOf(count, settler);
    // Whether it has committed in the store is known only there.
    if (was(TOLD.givenUp) || possible.includes(cast.happeningNumber(claim))) return [];
    const letters = tell(decisionOf(count, GIVEN_UP));
    const givesUp = { deed: about("give-up"), bit: TOLD.givenUp | TOLD.aborted, letters };
    return isComplete(count, replicas) ? [givesUp, { deed: about("commit"), bit: 0, letters: [claim] }] : [givesUp];
  }
  const later = isWhole ? again : [];
  if (was(TOLD.givenUp)) {
    const letters = [...tell(decisionOf(count, GIVEN_UP)), ...later];
    if (was(TOLD.aborted)) return [{ deed: about("abort"), bit: 0, letters }];
    return was(TOLD.committed) ? [{ deed: about("commit"), bit: 0, letters: [...later] }] : [];
  }
  if (was(TOLD.committed)) return [];
  const ask = { kind: "ask", request: 2, txn, protocol: "2pc", settle: true, gaveUp: GIVEN_UP } as const;
  const givesUp = {
    deed: about("give-up"),
    bit: TOLD.givenUp,
    letters: [letter(CLIENT, settler, ask), ...(isWhole ? [] : again)],
  };
  if (!isComplete(count, replicas)) return [givesUp];
  return [givesUp, { deed: about("commit"), bit: TOLD.committed, letters: [...tell(decisionOf(count)), ...again] }];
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

function countOf(cast: Cast, possible: readonly number[], txn: TxnId): Count {
  const start: Count = { txn, silent: cast.play.replicas, yes: [], position: 0 };
  return possible.reduce((count, number) => {
    const sent = cast.happening(number);
    if (sent.kind !== "letter" || sent.target !== CLIENT || sent.body.kind !== "vote" || sent.body.txn !== txn)
      return count;
    const isCounted = sent.body.vote !== "no" && count.silent.includes(sent.source);
    return isCounted ? counted(count, sent.source, sent.body) : count;
  }, start);
}
