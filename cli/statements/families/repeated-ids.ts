/** Recognizes a transaction whose id has run before. The nodes answer it with the first outcome, which looks like a new one. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { asAyesError } from "../../../runtime/api/errors.js";
import { within } from "../../../runtime/async/deadline.js";
import type { Ending } from "./transaction.js";

/** `armed`: the nodes whose crash point the transaction has not reached, because it did not run. */
export type Repeated = { armed: readonly string[] };
export type RepeatCheck = (result: Ending) => Promise<Repeated | undefined>;

/** A node that hangs must not hold up the transaction itself for long. */
const LOOK_UP_MS = 1000;
const SAYS_SO: readonly string[] = ["id-reused", "repeated"];

/** Call this before the transaction is sent, and the returned function with its result. */
export async function watchForRepeat(cluster: ReturningCluster, id: string): Promise<RepeatCheck> {
  const earlier = await within(LOOK_UP_MS, earlierOutcome(cluster, id)).catch(() => undefined);
  return async (result) => {
    if (result.outcome !== earlier || ("why" in result && SAYS_SO.includes(result.why.code))) return undefined;
    const { nodes } = await cluster.status().catch(() => ({ nodes: [] }));
    return { armed: nodes.filter(({ armed }) => armed !== undefined).map((node) => node.id) };
  };
}

/** Prefers the trace, because `outcome` sends a message that would then appear in the trace of this transaction. */
async function earlierOutcome(cluster: ReturningCluster, id: string): Promise<string | undefined> {
  try {
    const records = (await cluster.tracing.trace(id)).steps.flatMap((step) => step.records.map(({ record }) => record));
    return records.flatMap((record) => ("outcome" in record && record.kind !== "forced" ? record.outcome : [])).at(-1);
  } catch (error) {
    return asAyesError(error).code === "not-found" ? undefined : (await cluster.outcome(id)).outcome;
  }
}
