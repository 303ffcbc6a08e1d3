/** Lets the statements that people type run all phases of the protocol, where an application's write would take a shortcut. */

import type { ReturningCluster } from "../api/cluster/cluster.js";
import type { TransactOptions } from "../api/operations.js";
import type { ClusterStore } from "./cluster-store.js";

/** The option that names the cluster's own protocol. It is empty for a database, for etcd and for a server that reports none. */
export function textbookOn(cluster: ReturningCluster): Pick<TransactOptions, "protocol"> {
  const { protocol } = cluster as Partial<ClusterStore>;
  return protocol === undefined ? {} : { protocol };
}
