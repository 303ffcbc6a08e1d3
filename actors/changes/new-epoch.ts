/** Chooses the epoch of new storage, for every repair, replacement, addition and rebuild. */

import type { NodeId } from "../transaction.js";
import { type Procedure, step } from "./steps.js";

/**
 * MEM11. Returns the epoch to write into the node's new storage, whose first start then has the next one. A member that remembers a
 * later epoch would refuse the storage as an older copy, or drop its messages. `logged`: the highest attempt in the replicas' logs.
 */
export function* epochOfNewStorage(node: NodeId, logged = 0): Procedure<number> {
  return Math.max(logged, ...(yield* step("epochsOf", node)));
}
