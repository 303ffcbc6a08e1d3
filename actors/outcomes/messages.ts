/** The messages about outcomes that a node is about to forget, or has forgotten. */

import type { RoleName } from "../record.js";
import type { Key, Position, TxnId } from "../transaction.js";

/** FORGET2. A coordinator wants to forget these outcomes of one of its roles. All ULIDs up to `upTo` will be expired there. */
export type ForgetRequest = { kind: "forget-request"; role: RoleName; txns: TxnId[]; upTo: TxnId };

/** Of the ids in the request, the replica can be in doubt only about those in `open`, now or later. */
export type ForgetReply = Omit<ForgetRequest, "kind"> & { kind: "forget-reply"; open: TxnId[] };

/** FORGET4. Asks a replica whether its data has this commit, which would be at the position `from` or later. */
export type Search = {
  kind: "search";
  txn: TxnId;
  attempt: number;
  from: Position;
  /** The commit gives this key this version, or `deletes` this version. */
  probe?: { key: Key; version: TxnId; deletes?: true };
};

/** The answer to `search`. It has either `position` or `begin`. */
export type Found = {
  kind: "found";
  txn: TxnId;
  attempt: number;
  /** The highest position that the replica has seen. */
  clock: Position;
  /** The position of the commit, or 0 if the attempt has written nothing. */
  position?: Position;
  /** The history has only the changes after this position, and the commit is not among them. */
  begin?: Position;
  /** With `begin`: whether the key of the probe is as the commit would leave it. */
  isApplied?: boolean;
};

export type OutcomeMessage = ForgetRequest | ForgetReply | Search | Found;
