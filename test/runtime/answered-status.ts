/** Reads the status of a cluster on a machine that may stall a node. */

import { poll } from "../../cli/terminal/polling.js";
import type { Cluster } from "../../runtime/api/cluster/cluster.js";
import type { Status } from "../../runtime/api/cluster/status.js";

/** Asks until every running node has answered. A node that stalls for two seconds is shown without details, or as `silent`. */
export function answeredStatus(cluster: Pick<Cluster, "status">): Promise<Status> {
  return poll(
    () => cluster.status(),
    ({ nodes }) => nodes.every(({ state, details }) => state !== "silent" && (state !== "up" || details !== undefined)),
  );
}
