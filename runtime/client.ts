/** The package's entry: `open` embeds a cluster in this program, `connect` talks to a running one. */
/// <reference lib="esnext.disposable" preserve="true" />

// First, since it refuses versions of Node that lack what the other modules use.
import "./support/node-version.js";
import { openSqlEngine } from "./addons/sql/engine.js";
import type { ReturningOptions } from "./api/aborts.js";
import type { Cluster, ReturningCluster } from "./api/cluster/cluster.js";
import { OPEN_RULES, type OpenOptions } from "./api/cluster/open-options.js";
import { CONNECT_RULES, type ConnectOptions } from "./api/connect-options.js";
import { GROUP_RULES, type Group, type GroupOptions } from "./api/join-options.js";
import type { Log } from "./api/log.js";
import type { NoStores, Stores } from "./api/participants.js";
import type { EtcdUrl, ReturningStore, Store } from "./api/store.js";
import { requireUnbundled } from "./cluster/refuse-bundles.js";
import { guardLog } from "./diagnostics/warnings.js";
import type { ClusterEngine } from "./engines/engine.js";
import { connectRemote } from "./engines/remote/engine.js";
import type { ParticipantOptions } from "./engines/with-participants.js";
import { withParticipants } from "./engines/with-participants.js";
import { isEtcd } from "./network/etcd/address.js";
import { dashboardHandler } from "./server/dashboard-handler.js";
import { copyOfArgument } from "./support/copied-arguments.js";
import { ClusterStore } from "./transactions/cluster-store.js";
import { publicStore } from "./transactions/public-store.js";
import type { StoreOptions } from "./transactions/store.js";
import { EngineStore } from "./transactions/store.js";
import { requireFsync } from "./validation/permission-model.js";

export type { NodeId, Outcome, ProtocolName, TxnId } from "../actors/transaction.js";
// The one list of what the package exports.
export type { Settings } from "../actors/waits/timeouts.js";
// biome-ignore lint/performance/noBarrelFile: the package has one entry
export { type MysqlPool, mysql } from "./addons/databases/mysql/index.js";
export { pglite } from "./addons/databases/postgres/drivers/pglite.js";
export { postgres } from "./addons/databases/postgres/index.js";
export { type SqliteDatabase, type SqliteStatement, sqlite } from "./addons/databases/sqlite/index.js";
export { customStorage } from "./addons/uploads/custom.js";
export { disk } from "./addons/uploads/disk.js";
export { s3 } from "./addons/uploads/s3.js";
export type * from "./api/aborts.js";
export type * from "./api/cluster/backups.js";
export type * from "./api/cluster/ballots.js";
export type * from "./api/cluster/cluster.js";
export type * from "./api/cluster/constraints.js";
export type { CrashPlan, CrashPoint } from "./api/cluster/crash-points.js";
export type * from "./api/cluster/decisions.js";
export type * from "./api/cluster/fault-injection.js";
export type * from "./api/cluster/nodes.js";
export type { OpenOptions } from "./api/cluster/open-options.js";
export type * from "./api/cluster/repair.js";
export type { Membership } from "./api/cluster/shape.js";
export type * from "./api/cluster/sharing.js";
export type { LockStatus, LogTailEntry, NodeDetails, NodeState, NodeStatus, Status } from "./api/cluster/status.js";
export type * from "./api/cluster/stepping.js";
export type * from "./api/cluster/tracing.js";
export type * from "./api/collections.js";
export type { ConnectOptions } from "./api/connect-options.js";
export type { ErrorClass, ErrorCode, ErrorKind } from "./api/error-codes.js";
export { AyesError, type Why } from "./api/errors.js";
export type * from "./api/files.js";
export type * from "./api/folders.js";
export type * from "./api/in-doubt.js";
export type * from "./api/jobs.js";
export type * from "./api/join-options.js";
export type { Log, LogEntry, LogLevel } from "./api/log.js";
export type * from "./api/operations.js";
export type * from "./api/participants.js";
export type * from "./api/payloads.js";
export type * from "./api/queues.js";
export type * from "./api/reads.js";
export type * from "./api/sagas.js";
export type * from "./api/store.js";
export type * from "./api/transactions.js";
export type * from "./api/uploads.js";
export type * from "./api/watches.js";
export {
  type OpenedParticipant,
  type ParticipantSetup,
  type PreparedProcess,
  participantContract,
  type TestFunction,
} from "./participants/contract/contract.js";
export { type AttachedCluster, attach } from "./transactions/attach.js";

function forApplications(log: Log | undefined): StoreOptions {
  return { ordersWrites: true, log, dashboard: dashboardHandler };
}

/** Opens a cluster whose writes resolve with a result. You must check its `outcome`. */
export function open<Joined extends Stores = NoStores>(
  options: ReturningOptions<OpenOptions> & { stores?: Joined | undefined },
): Promise<ReturningCluster<Joined>>;
/**
 * Opens the cluster in a data folder, creating it if necessary, and runs it in this process. Resolves when the nodes have started.
 *
 * Rejects with `in-use` if another process has the folder open, `not-writable`, `wrong-cluster` if the options
 * contradict the existing cluster, or a storage code such as `stale-store`. Call `close()` when you are done.
 */
export function open<Joined extends Stores = NoStores>(
  options?: OpenOptions & { stores?: Joined | undefined },
): Promise<Cluster<Joined>>;
export function open(given: OpenOptions | ReturningOptions<OpenOptions> = {}): Promise<unknown> {
  return publicStore("open", given, OPEN_RULES, (options) => embed(taken(options)));
}

/** Loads the engine when it is first needed: programs that only connect start in half the time, and may be bundled. */
async function embed({ stores, ...options }: OpenOptions): Promise<EngineStore> {
  requireFsync("open()");
  requireUnbundled();
  const cluster = await (await import("./open-embedded.js")).openEmbedded(options);
  return clusterWith(cluster, stores, { isAlone: true, log: options.log });
}

/** Connects to etcd with writes that resolve with a result. You must check its `outcome`. */
export function connect<Joined extends Stores = NoStores>(
  url: EtcdUrl,
  options: ReturningOptions<ConnectOptions> & { stores?: Joined | undefined },
): Promise<ReturningStore<Joined>>;
/**
 * Connects to etcd, and stores keys and jobs there. The URL lists the etcd members and a key prefix, as in
 * `etcd://10.0.0.1:2379,10.0.0.2:2379/shop`. Use `etcds://` for TLS.
 */
export function connect<Joined extends Stores = NoStores>(
  url: EtcdUrl,
  options?: ConnectOptions & { stores?: Joined | undefined },
): Promise<Store<Joined>>;
/** Connects to a running cluster with writes that resolve with a result. You must check its `outcome`. */
export function connect<Joined extends Stores = NoStores>(
  url: string,
  options: ReturningOptions<ConnectOptions> & { stores?: Joined | undefined },
): Promise<ReturningCluster<Joined>>;
/**
 * Connects to a running cluster, at the URL that `ayes up` prints.
 *
 * All calls share one connection, which reconnects automatically. Waits up to 15 seconds for a cluster that is
 * starting. Rejects with `no-cluster` if nothing responds, `other-version` if the server is incompatible, or
 * `unauthenticated` if the token is missing or wrong. `close()` closes the connection, and the cluster keeps running.
 */
export function connect<Joined extends Stores = NoStores>(
  url: string,
  options?: ConnectOptions & { stores?: Joined | undefined },
): Promise<Cluster<Joined>>;
export function connect(url: string, given: ConnectOptions | ReturningOptions<ConnectOptions> = {}): Promise<unknown> {
  return publicStore("connect", given, CONNECT_RULES, (options) => (isEtcd(url) ? toEtcd : link)(url, taken(options)));
}

/** Loaded when it is needed, like the engine. */
async function toEtcd(url: string, options: ConnectOptions): Promise<EngineStore> {
  const { openEtcdEngine } = await import("./addons/etcd/engine.js");
  return new EngineStore(await openEtcdEngine(url, options), forApplications(options.log));
}

async function link(url: string, { stores, log, ...options }: ConnectOptions): Promise<EngineStore> {
  return clusterWith(await connectRemote(url, options), stores, { isAlone: false, log });
}

async function clusterWith(
  engine: ClusterEngine,
  stores: Stores | undefined,
  options: Omit<ParticipantOptions, "stores">,
): Promise<ClusterStore> {
  return new ClusterStore(
    stores ? await withParticipants(engine, { stores, ...options }) : engine,
    forApplications(options.log),
  );
}

/** Joins databases with writes that resolve with a result. You must check its `outcome`. */
export function join<Joined extends Stores>(
  stores: Joined,
  options: ReturningOptions<GroupOptions>,
): Promise<ReturningStore<Joined>>;
/**
 * Commits atomically across your own databases, without a cluster: `join({ orders: postgres(pool) })`. One of the
 * databases also stores the keys and jobs.
 *
 * Rejects with `invalid` if a database cannot take part. The message says what to change.
 */
export function join<Joined extends Stores>(stores: Joined, options?: GroupOptions): Promise<Group<Joined>>;
export function join(stores: Stores, given: GroupOptions | ReturningOptions<GroupOptions> = {}): Promise<unknown> {
  return publicStore("join", given, GROUP_RULES, async (options) => {
    const { log } = withGuardedLog(options);
    const store = new EngineStore(await openSqlEngine(copyOfArgument(stores, 1), { log }), forApplications(log));
    await store.jobs.store.start?.().catch((error: unknown) => store.close().then(() => Promise.reject(error)));
    return store;
  });
}

function withGuardedLog<Options extends { log?: Log | undefined }>(options: Options): Options {
  return typeof options.log === "function" ? { ...options, log: guardLog(options.log) } : options;
}

/** The participants are live objects, so only the record of their names is copied. */
function taken<Options extends Pick<ConnectOptions, "log" | "stores">>(options: Options): Options {
  const copy = copyOfArgument({ ...options, stores: undefined });
  return withGuardedLog({ ...copy, stores: copyOfArgument(options.stores, 1) } as Options);
}
