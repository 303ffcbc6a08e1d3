/** Keys in etcd or in a database, for commands: opened by their URL, and with the calls of a cluster for the shell. */

import type { Cluster } from "./api/cluster/cluster.js";
import type { ConnectOptions } from "./api/connect-options.js";
import { AyesError } from "./api/errors.js";
import { handled } from "./async/handled-promises.js";
import { type Method, partsFrom } from "./engines/calls/table.js";
import { isEtcd } from "./engines/etcd/client/address.js";
import type { EtcdStore } from "./engines/etcd/engine.js";
import type { Group } from "./engines/sql/engine.js";
import { databaseAt } from "./engines/urls.js";
import { clusterOf } from "./transactions/store.js";

export type PlainStore = EtcdStore | Group;
type Certificates = Pick<ConnectOptions, "ca" | "cert" | "key">;
type Own = Partial<Record<Method, (...asked: never[]) => Promise<unknown>>>;

/** Opens the keys at a URL. Certificates are for etcd: a database has its own settings in the URL. With `isLazy`, only a write creates anything. */
export async function openStore(url: string, certificates: Certificates, isLazy = false): Promise<PlainStore> {
  if (isEtcd(url)) return (await import("./engines/etcd/engine.js")).connectEtcd(url, certificates);
  const { stores, end } = await databaseAt(url);
  const { joinStores } = await import("./engines/sql/engine.js");
  const group = await joinStores(stores, {}, isLazy).catch(async (error: unknown) => {
    await end();
    throw error;
  });
  const close = group.close.bind(group);
  return Object.assign(group, { close: () => close().finally(end) });
}

/**
 * Refuses a database without keys, for commands that only read. Tables must not be made in one that was named by mistake: its export would
 * be empty, and a program that joins it beside another one would find keys in both.
 */
export async function requireKept({ stores }: PlainStore): Promise<void> {
  if (!stores?.home || stores.keys.found) return;
  // Opening does not wait for a slow database.
  if (await stores.keys.findExisting()) return;
  const detail =
    "this database holds no Ayes keys or jobs. Use the URL of the database that has the table ayes_keys, or write a key first";
  throw new AyesError("invalid", detail);
}

/** The keys at a URL with the calls of a cluster. What needs nodes is refused. */
export async function openAsCluster(url: string, certificates: Certificates): Promise<Cluster> {
  const store = await openStore(url, certificates, true);
  const kept = () => requireKept(store).then(() => store);
  const own: Own = {
    snapshot: async (...asked: Parameters<Cluster["snapshot"]>) => (await kept()).snapshot(...asked),
    keys: async (...asked: Parameters<PlainStore["listKeys"]>) => (await kept()).listKeys(...asked),
    transact: (...asked: Parameters<Cluster["transact"]>) => store.transact(...asked),
    changes: async (...asked: Parameters<Cluster["changes"]>) => (await kept()).changes(...asked),
    outcome: async (txn: string) => (await kept()).outcome(txn),
    listDoubt: () => store.doubt.list(),
    resolveDoubt: (...asked: Parameters<Cluster["doubt"]["resolve"]>) => store.doubt.resolve(...asked),
    forgetDoubt: (...asked: Parameters<Cluster["doubt"]["forget"]>) => store.doubt.forget(...asked),
  };
  const refuse = async (): Promise<never> => {
    const where = isEtcd(url) ? "etcd" : "a database";
    throw new AyesError("invalid", `this operation is not available with ${where}. Use the URL of a cluster`);
  };
  const parts = partsFrom((method, asked) => handled(Reflect.apply(own[method] ?? refuse, undefined, asked)));
  const never = () => () => undefined;
  async function* backup(): AsyncGenerator<Uint8Array> {
    yield await refuse();
  }
  return clusterOf(parts, { observe: never, record: never, backup, close: () => store.close() });
}
