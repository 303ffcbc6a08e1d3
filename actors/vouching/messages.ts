/** The messages by which a node asks the other nodes whether its storage is current. */

import type { Position, TxnId } from "../transaction.js";

/** VOUCH1. The sender has every commit up to `clock`. Of the later commits, it may only have prepared the `open` ones. */
export type VouchRequest = { kind: "vouch-request"; epoch: number; request: number; clock: Position; open: TxnId[] };

/** The answer to `vouch-request`, with its epoch and its number. */
export type Vouch = { kind: "vouch"; epoch: number; request: number; testimony: Testimony };

export type VouchMessage = VouchRequest | Vouch;

export type Commit = { txn: TxnId; position: Position };
export type Attempt = { txn: TxnId; attempt: number };

/** The commits that the asking node must know. */
export type Testimony = {
  /** A commit above the clock of the request, in which the asking node has taken part. */
  above?: Commit;
  /** For a replica: the newest commit of the witness. */
  newest?: Commit;
  /** The newest three-phase commits above that clock. The witness does not know which nodes have taken part in them. */
  threePhase?: (Commit & Attempt)[];
  /** The three-phase commits that are in doubt at the witness, and in which the asking node takes part. */
  inDoubt?: Attempt[];
};
