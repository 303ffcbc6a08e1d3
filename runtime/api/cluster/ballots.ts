/** Votes by people: what waits for an answer, and how to give it. */

import type { Proposal } from "../operations.js";

/** A transaction that is waiting for a person to vote on behalf of a node. */
export type Ballot = Proposal & {
  /** When the vote was requested, in milliseconds since 1970. */
  askedAt: number;
  /** When a missing vote counts as a no, in milliseconds since 1970. */
  deadlineAt: number;
  /** The time left until `deadlineAt`, in milliseconds. */
  leftMs: number;
};

/** A vote that a person has cast for a node. */
export type Cast = { txn: string; node: string; vote: "commit" | "abort"; reason?: string };

/** Manual voting. A node with the validator `person` waits for `castVote()` before it votes. */
export interface Balloting {
  /**
   * Lists the transactions that are waiting for a manual vote at one node or at all nodes, oldest first. A node asks
   * only if it would otherwise vote yes, and holds no locks while it waits. It votes no when the transaction's deadline
   * passes.
   */
  ballots(node?: string): Promise<Ballot[]>;
  /**
   * Casts the manual vote of a node, and resolves when the vote has been sent. After a yes, the node may still vote no
   * if the data has changed. Rejects with `not-waiting` if the vote is too late, was already cast, or is for an unknown
   * transaction.
   */
  castVote(txn: string, node: string, yes: boolean, reason?: string): Promise<Cast>;
}
