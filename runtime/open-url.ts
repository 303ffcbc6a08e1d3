/** Opens etcd or a database by its URL, for commands. */

import { type Layout, type LayoutProblem, layoutOf } from "./addons/databases/layout.js";
import { databaseAt } from "./addons/databases/urls.js";
import type { EtcdEngine } from "./addons/etcd/engine.js";
import type { SqlEngine } from "./addons/sql/engine.js";
import type { ReturningCluster } from "./api/cluster/cluster.js";
import type { Key } from "./api/composite-keys.js";
import type { ConnectOptions } from "./api/connect-options.js";
import { AyesError, sentences } from "./api/errors.js";
import type { Log } from "./api/log.js";
import type { Stores } from "./api/participants.js";
import { TIMED_OUT, within } from "./async/deadline.js";
import type { SomeCalls } from "./engines/calls/engine.js";
import { partialEngine } from "./engines/calls/engine.js";
import type { Engine } from "./engines/engine.js";
import { isEtcd } from "./network/etcd/address.js";
import { reasonIn } from "./participants/error-causes.js";
import { unavailable } from "./participants/error-labels.js";
import { ClusterStore } from "./transactions/cluster-store.js";
import { EngineStore, type StoreOptions } from "./transactions/store.js";

const SURVEY_MS = 5000;

export type UrlEngine = EtcdEngine | SqlEngine;
/** The certificates are for etcd, because a database has its settings in the URL. */
export type UrlOptions = Pick<ConnectOptions, "ca" | "cert" | "key"> & DatabaseOptions & ServerOptions;
/** With `isReadOnly`, nothing is written: neither tables nor a heartbeat, and no recovery or maintenance runs. */
type ServerOptions = { log?: Log | undefined; isReadOnly?: boolean };
type DatabaseOptions = { schema?: string | undefined; warn?(message: string): void };

/** With `isLazy`, only a write creates anything. */
export async function openEngine(url: string, options: UrlOptions, isLazy = false): Promise<UrlEngine> {
  const { schema, warn, log: given, isReadOnly = false, ...certificates } = options;
  if (isEtcd(url))
    return (await import("./addons/etcd/engine.js")).openEtcdEngine(url, { ...certificates, log: given }, isReadOnly);
  const { stores, end } = await databaseAt(url, schema);
  const { openSqlEngine } = await import("./addons/sql/engine.js");
  const log: Log = given ?? (({ event, says }) => (event === "store-schema" ? warn?.(says) : undefined));
  try {
    await checkOtherSchemas(layoutIn(stores), options);
    return await openSqlEngine(stores, { log, isLazy, isReadOnly, onClose: end });
  } catch (error) {
    await end();
    throw error;
  }
}

function layoutIn({ database }: Stores): Layout {
  return layoutOf(database && ("decides" in database ? database : database.decider)) as Layout;
}

/** A command without its `--schema` would find nothing, or start a second installation. A new tenant names its schema in the search path. */
async function checkOtherSchemas(layout: Layout, { schema, warn }: DatabaseOptions): Promise<void> {
  // The next step reports a database that is unavailable.
  const others = await within(SURVEY_MS, layout.elsewhere?.().catch(() => []) ?? Promise.resolve([]));
  if (others === TIMED_OUT) return;
  const missed = others.find(({ isOtherTenant }) => !isOtherTenant);
  const other = missed ?? others[0];
  if (!other) return;
  const here = schema === undefined ? "on the search_path" : `in the schema ${JSON.stringify(schema)}`;
  const detail = `the database has no tables of Ayes ${here}, but it has them in the schema ${JSON.stringify(other.schema)}`;
  const next = `to use those tables, pass --schema ${other.schema}`;
  if (!missed || schema !== undefined) return warn?.(sentences(detail, next));
  throw new AyesError("invalid", `${detail}. Nothing was written`, {
    next: `${next}. For a separate installation, pass another schema`,
  });
}

/** Runs a migration, or prints one, in the database at a URL. */
export async function withLayout<T>(
  url: string,
  options: DatabaseOptions,
  use: (layout: Layout) => Promise<T>,
): Promise<T> {
  const { stores, end } = await databaseAt(url, options.schema);
  const layout = layoutIn(stores);
  const { database } = stores;
  try {
    await checkOtherSchemas(layout, options);
    return await use(layout);
  } catch (error) {
    if (error instanceof AyesError) throw error;
    const isAway = database?.explain?.(error)?.code === "unavailable";
    if (isAway) throw new AyesError("store-away", unavailable("the database", reasonIn(error)), { next: AGAIN });
    throw new AyesError("invalid", `the database refused the migration: ${reasonIn(error)}`, { next: AS_OWNER });
  } finally {
    if (database && "decides" in database) await database.close?.();
    await end();
  }
}

/** Lists the unsafe functions of earlier releases in the database at a URL. A database that cannot be checked is a problem too. */
export async function auditDatabase(url: string): Promise<readonly LayoutProblem[]> {
  const { stores, end } = await databaseAt(url);
  try {
    return (await layoutIn(stores).audit?.()) ?? [];
  } catch (error) {
    return [{ says: `cannot check the database: ${reasonIn(error)}`, fix: AGAIN }];
  } finally {
    await end();
  }
}

const AGAIN = "check the URL and run the command again. It is safe to repeat";
const AS_OWNER = "check the URL. Its role must be allowed to create tables, and must own the existing tables of Ayes";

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

/** `probe` rejects unless the engine answers. Opening proves nothing, because it does not wait for a database. */
export type UrlCluster = ReturningCluster & { isEtcd: boolean; probe(): Promise<unknown> };

/** The keys and files at a URL with the calls of a cluster, for the prompt. It refuses the calls that need nodes. */
export async function openAsCluster(url: string, options: UrlOptions): Promise<UrlCluster> {
  const engine = await openEngine(url, options, true);
  const store = new EngineStore(engine);
  const existing = () => requireTables(engine).then(() => store);
  const probe = async (): Promise<unknown> => (await engine.capabilities.hasTables?.()) === false || store.keys("", 1);
  const calls: SomeCalls = {
    snapshot: async (...args: Parameters<ReturningCluster["snapshot"]>) => (await existing()).snapshot(...args),
    keys: async (prefix?: Key, limit?: number) => (await existing()).keys(prefix, limit),
    changes: async (...args: Parameters<ReturningCluster["changes"]>) => (await existing()).changes(...args),
    outcome: async (txn: string) => (await existing()).outcome(txn),
    ...store.traffic,
    openFile: async (...args: Parameters<ReturningCluster["traffic"]["openFile"]>) =>
      (await existing()).traffic.openFile(...args),
    listDoubt: store.doubt.list,
    resolveDoubt: store.doubt.resolve,
    forgetDoubt: store.doubt.forget,
  };
  const refuse = async (): Promise<never> => {
    const where = isEtcd(url) ? "etcd" : "a database";
    throw new AyesError("invalid", `this operation is not available with ${where}. Use the URL of a cluster`);
  };
  async function* backup(): AsyncGenerator<Uint8Array> {
    const next = "save the keys and jobs with `ayes export URL`, or use the backup tool of that server";
    const detail = `a backup is not available with ${isEtcd(url) ? "etcd" : "a database"}, only with a cluster`;
    yield await Promise.reject(new AyesError("invalid", detail, { next }));
  }
  const forward: StoreOptions["forward"] = (write) => store.writer.write(write);
  const cluster = new ClusterStore(partialEngine(calls, refuse, { backup, close: () => store.close() }), { forward });
  // `forget` releases jobs, and only the inner store knows whether the database has the tables for that.
  return Object.assign(cluster, { doubt: store.doubt, isEtcd: isEtcd(url), probe });
}
