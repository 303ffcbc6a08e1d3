/** A transaction on its way to the nodes, and the result that the caller gets. */

import type { Begin } from "../../../actors/message.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Counted } from "../../../actors/two-phase/variants/vote-count.js";
import type { Result } from "../../api/operations.js";
import type { Deadline } from "../../async/deadline.js";
import { notBegun, positionOf, resultOf } from "../../encoding/results.js";
import type { HotKeys } from "../../engines/hot-keys.js";
import type { Router } from "../routing/router.js";
import type { StoreClaims } from "./last-resource-decisions.js";
import type { ReportedOutcomes } from "./reported-outcomes.js";
import type { TransactionFacts } from "./variant.js";
import type { End, VoteCounter } from "./vote-counter.js";

export type Write = Pick<Begin, "txn" | "operations" | "checks" | "date"> &
  Pick<TransactionFacts, "protocol" | "namesProtocol" | "hasNewId"> & {
    /** All waits of the write share it, and the nodes get what is left. It stands still while a person steps. */
    readonly deadline: Deadline;
    /** PA10. While databases prepare, a client can ask for the replicas' votes in advance, and for the commit later. */
    asksFor: "commit" | "votes";
    /** The name and the scope of the deciding database. */
    decider?: string;
    batchSize?: number;
  };

/** What the variants work with. */
export type Client = {
  router: Router;
  counter: VoteCounter;
  claims: Pick<StoreClaims, "decide">;
  hotKeys: HotKeys;
  reported: ReportedOutcomes;
};

/** The request that asks a node to lead a write. `actors/message.ts` describes its fields. */
export function beginOf(write: Write): Omit<Begin, "request"> {
  const { txn, protocol, operations, checks } = write;
  const { deadlineMs } = write.deadline;
  const begin: Omit<Begin, "request"> = { kind: "begin", txn, protocol, operations, checks, deadlineMs };
  if (write.date !== undefined) begin.date = write.date;
  if (write.hasNewId) begin.fresh = true;
  if (write.asksFor === "votes") begin.firstPhase = true;
  return begin;
}

/** The request whose votes the client counts. */
export function countedOf({ txn, operations, checks, deadline, date, decider }: Write): Counted {
  const counted: Counted = { txn, operations, checks, deadlineMs: deadline.deadlineMs };
  if (date !== undefined) counted.date = date;
  if (decider !== undefined) counted.decider = decider;
  return counted;
}

/** The result of a write that this node cannot take now, or undefined if it can. */
export function refusalAt({ router }: Client, { txn }: Write, node: NodeId): Promise<Result> | undefined {
  if (!router.isUp(node)) return notBegun(txn, { code: "unavailable", node, detail: `coordinator ${node} is down` });
  const overload = router.overload();
  return overload && notBegun(txn, overload);
}

/** The result for the caller. Without an `end`, `node` has not answered in time. */
export function resultFor({ router, hotKeys }: Client, write: Write, node: NodeId, end: End): Result {
  const { txn } = write;
  if (!end) return timedOut(txn, node);
  const { standing } = end;
  if (standing.state === "aborted" && standing.why.code === "conflict") hotKeys.note(write, standing.why.key);
  router.acknowledged = Math.max(router.acknowledged, positionOf(end));
  return resultOf(txn, end, router.members.cluster) ?? timedOut(txn, node, end.refused?.detail);
}

function timedOut(txn: Write["txn"], node: NodeId, detail?: string): Result {
  return { outcome: "unknown", txn, why: { code: "timeout", node, ...(detail !== undefined && { detail }) } };
}
