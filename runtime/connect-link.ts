/** Connects commands and other nodes to a running cluster. It loads less than `client.ts`. */

import type { ReturningCluster } from "./api/cluster/cluster.js";
import type { ConnectOptions } from "./api/connect-options.js";
import { connectRemote } from "./engines/remote/engine.js";
import { ClusterStore } from "./transactions/cluster-store.js";

export async function connectLink(
  url: string,
  options?: ConnectOptions,
  openingMs?: number,
): Promise<ReturningCluster> {
  return new ClusterStore(await connectRemote(url, options, openingMs));
}
