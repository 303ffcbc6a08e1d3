/**
 * The client's part in a commit by votes (`by-votes.ts`): it asks all replicas itself, and counts their votes. Nothing here is
 * kept on disk.
 */

import { fingerprint } from "../../data/hash.js";
import { stamped } from "../../data/timestamps.js";
import type { Begin, Decide, Part, Prepare, VoteReport } from "../../message.js";
import type { Millis, NodeId, Position, TransactionStatus, TxnId, Why } from "../../transaction.js";

/** The attempt of a client that counts the votes. Those of coordinators begin with 1. */
export const COUNTED = 0;

const NO_ROW: Why = { code: "abandoned", detail: "the deciding database did not commit the transaction" };

/** The votes on one transaction so far. */
export type Count = {
  readonly txn: TxnId;
  readonly silent: readonly NodeId[];
  readonly yes: readonly NodeId[];
  /** The largest that was proposed (POS2). */
  readonly position: Position;
};

/** A transaction whose votes a client counts. */
export type Counted = Pick<Begin, "txn" | "operations" | "checks" | "deadlineMs" | "date" | "after"> & {
  /** STORE1. The store that decides, if the promises of all are not the commit. */
  decider?: string;
  /** JOINT1. */
  parts?: Part[];
};

/** A transaction that can be part of a joint one. */
export type Joinable = Pick<Begin, "txn" | "operations" | "checks">;

/** JOINT1. Joins transactions under a new id. */
export function jointOf(txn: TxnId, joined: readonly Joinable[], deadlineMs: Millis): Counted {
  const parts = joined.map(({ txn: part, operations, checks }): Part => {
    const hash = fingerprint(operations, checks);
    return { txn: part, operations: operations.length, checks: checks.length, fingerprint: hash };
  });
  const operations = joined.flatMap((one) => one.operations);
  return { txn, operations, checks: joined.flatMap((one) => one.checks), deadlineMs, parts };
}

/** JOINT3. How the part at this place has ended, if the whole has committed so. */
export function standingOf(whole: TransactionStatus, parts: number, place: number): TransactionStatus {
  if (whole.state !== "committed" || whole.position === undefined) return whole;
  return { state: "committed", position: whole.position - parts + place };
}

/** The request for a vote. */
export function prepareOf(
  { txn, operations, checks, deadlineMs, date, after }: Counted,
  participants: readonly NodeId[],
  attempt: number,
  now: Millis,
): Prepare {
  const prepare: Prepare = {
    kind: "prepare",
    protocol: "2pc",
    txn,
    attempt,
    participants: [...participants],
    operations: stamped(operations, now),
    checks,
    deadlineMs,
  };
  if (date !== undefined) prepare.date = date;
  if (after) prepare.after = after;
  return prepare;
}

/** What a client asks each of these replicas. `settler`: the coordinator of the id. */
export function requestOf(request: Counted, participants: readonly NodeId[], settler: NodeId, now: Millis): Prepare {
  const { operations, checks, decider, parts } = request;
  // Fields are added one by one: a spread with further fields gives each message a shape of its own, which slows all who read it.
  const prepare = prepareOf(request, participants, COUNTED, now);
  prepare.way = decider === undefined ? "counted" : "store";
  prepare.settler = decider ?? settler;
  prepare.fingerprint = fingerprint(operations, checks);
  if (parts) prepare.parts = parts;
  return prepare;
}

const NONE: readonly NodeId[] = [];

/** POS2. Counts the vote of a silent node that is no refusal. */
export function counted(count: Count, voter: NodeId, { vote, position = 0 }: VoteReport): Count {
  const silent = count.silent.length === 1 ? NONE : count.silent.filter((node) => node !== voter);
  const yes = vote === "yes" ? [...count.yes, voter] : count.yes;
  return { txn: count.txn, silent, yes, position: Math.max(count.position, position) };
}

/** VOTE1. Whether all have promised. */
export function isComplete({ yes }: Count, participants: readonly NodeId[]): boolean {
  return yes.length === participants.length;
}

/** STORE2, STORE3. What replicas are told of a store. Without a commit there, an abort is presumed. */
export function decisionAt(txn: TxnId, position: Position | undefined): Decide {
  const about = { kind: "decide", txn, attempt: COUNTED, way: "store" } as const;
  if (position === undefined) return { ...about, outcome: "aborted", presumed: true, why: NO_ROW };
  return { ...about, outcome: "committed", position };
}

/** What a client tells those that have promised. */
export function decisionOf({ txn, position }: Count, gaveUp?: Why): Decide {
  return gaveUp
    ? { kind: "decide", txn, attempt: COUNTED, outcome: "aborted", why: gaveUp }
    : { kind: "decide", txn, attempt: COUNTED, outcome: "committed", position };
}
