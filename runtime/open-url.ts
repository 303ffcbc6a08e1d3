/** Opens etcd or a database by its URL, for commands. */

import type { Cluster } from "./api/cluster/cluster.js";
import type { Key } from "./api/composite-keys.js";
import type { ConnectOptions } from "./api/connect-options.js";
import { AyesError } from "./api/errors.js";
import type { SomeCalls } from "./engines/calls/engine.js";
import { partialEngine } from "./engines/calls/engine.js";
import type { Engine } from "./engines/engine.js";
import { isEtcd } from "./engines/etcd/client/address.js";
import type { EtcdEngine } from "./engines/etcd/engine.js";
import type { SqlEngine } from "./engines/sql/engine.js";
import { databaseAt } from "./engines/urls.js";
import { ClusterStore } from "./transactions/cluster-store.js";
import { EngineStore } from "./transactions/store.js";

export type UrlEngine = EtcdEngine | SqlEngine;
type Certificates = Pick<ConnectOptions, "ca" | "cert" | "key">;

/** The certificates are for etcd, because a database has its settings in the URL. With `isLazy`, only a write creates anything. */
export async function openEngine(url: string, certificates: Certificates, isLazy = false): Promise<UrlEngine> {
  if (isEtcd(url)) return (await import("./engines/etcd/engine.js")).openEtcdEngine(url, certificates);
  const { stores, end } = await databaseAt(url);
  const { openSqlEngine } = await import("./engines/sql/engine.js");
  return openSqlEngine(stores, { isLazy, onClose: end }).catch(async (error: unknown) => {
    await end();
    throw error;
  });
}

/**
 * Refuses a database without keys, for commands that only read. Tables must not be made in one that was named by mistake: its export would
 * be empty, and a program that joins it beside another one would find keys in both.
 */
export async function requireTables({ capabilities }: Engine): Promise<void> {
  if ((await capabilities.hasTables?.()) !== false) return;
  const detail =
    "this database holds no Ayes keys or jobs. Use the URL of the database that has the table ayes_keys, or write a key first";
  throw new AyesError("invalid", detail);
}

/** The keys at a URL with the calls of a cluster, for the prompt. It refuses the calls that need nodes. */
export async function openAsCluster(url: string, certificates: Certificates): Promise<Cluster> {
  const engine = await openEngine(url, certificates, true);
  const store = new EngineStore(engine);
  const existing = () => requireTables(engine).then(() => store);
  const calls: SomeCalls = {
    snapshot: async (...args: Parameters<Cluster["snapshot"]>) => (await existing()).snapshot(...args),
    keys: async (prefix?: Key, limit?: number) => (await existing()).keys(prefix, limit),
    transact: (...args: Parameters<Cluster["transact"]>) => store.transact(...args),
    changes: async (...args: Parameters<Cluster["changes"]>) => (await existing()).changes(...args),
    outcome: async (txn: string) => (await existing()).outcome(txn),
    listDoubt: store.doubt.list,
    resolveDoubt: store.doubt.resolve,
    forgetDoubt: store.doubt.forget,
  };
  const refuse = async (): Promise<never> => {
    const where = isEtcd(url) ? "etcd" : "a database";
    throw new AyesError("invalid", `this operation is not available with ${where}. Use the URL of a cluster`);
  };
  async function* backup(): AsyncGenerator<Uint8Array> {
    yield await refuse();
  }
  return new ClusterStore(partialEngine(calls, refuse, { backup, close: () => store.close() }));
}
