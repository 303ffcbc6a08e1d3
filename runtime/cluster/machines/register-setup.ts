/** Prepares the register of a cluster before its nodes start. */

import type { OpenOptions } from "../../api/cluster/open-options.js";
import type { Shape } from "../../api/cluster/shape.js";
import { etcdAddress } from "../../network/etcd/address.js";
import { EtcdClient } from "../../network/etcd/client.js";
import type { RegisterPlace } from "../../nodes/node-spec.js";
import { markOf } from "../../nodes/transport/register-link.js";

/** Where it is, if there is one. Throws for what is no address of etcd. */
export function registerPlace({ register: url, registerCa: ca }: OpenOptions): RegisterPlace | undefined {
  if (url === undefined) return undefined;
  etcdAddress(url);
  return { url, ...(ca !== undefined && { ca }) };
}

/**
 * Makes the register of a new cluster, once. Later an etcd without it is like one that is away: the cluster reads, and writes wait
 * for the one that holds its decisions.
 */
export async function prepareRegister({ url, ca }: RegisterPlace, { cluster, complete }: Shape): Promise<void> {
  if (complete) return;
  const etcd = new EtcdClient(url, { ca });
  try {
    const mark = markOf(cluster);
    await etcd.transact({ if: [{ key: mark, created: 0 }], do: [{ put: mark, value: cluster }] });
  } finally {
    etcd.close();
  }
}
