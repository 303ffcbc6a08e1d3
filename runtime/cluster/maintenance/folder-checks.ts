/**
 * Checks a data folder before its stores are used: whether it holds a cluster, and whether its stores are of one moment. A copy
 * that was made while the cluster ran has each store of another moment, and each may look whole by itself.
 */

import { join } from "node:path";
import { mayHaveForgotten } from "../../../actors/outcomes/forgotten-ids.js";
import { type Horizon, isEnd, type LogRecord, partsIn, wayOf } from "../../../actors/record.js";
import type { NodeId, TxnId } from "../../../actors/transaction.js";
import { COUNTED } from "../../../actors/two-phase/variants/vote-count.js";
import { isFile } from "../../../storage/guard.js";
import type { Shape } from "../../api/cluster/shape.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import { targetOf } from "../../nodes/node-spec.js";
import { PARTICIPANT_FILE, readShape, SHAPE_FILE } from "../data-folder/cluster-file.js";
import { isDoubtfulCopy, lockFolder } from "../data-folder/lock-file.js";
import { migrateFolder } from "../data-folder/migrations.js";
import { storedSpecsOf } from "../data-folder/specs.js";
import { Examiner } from "../examiner/examiner.js";

/** Throws `no-cluster`; `wrong-cluster` for the folder of a participant. */
export function requireCluster(folder: string): void {
  if (isFile(join(folder, SHAPE_FILE))) return;
  if (isFile(join(folder, PARTICIPANT_FILE))) {
    const detail = `${folder} holds only one participant of a cluster on several machines`;
    const next = "start it with `ayes participant`, then use its URL instead of the folder";
    throw new AyesError("wrong-cluster", detail, { next });
  }
  throw new AyesError("no-cluster", `there is no cluster in ${folder}`);
}

/** The same for a service, whose cluster may lie on a disk that is not mounted. */
export function requireMounted(folder: string): void {
  try {
    requireCluster(folder);
  } catch (error) {
    const { code, message } = asAyesError(error);
    if (code !== "no-cluster") throw error;
    throw new AyesError(code, `${message}, and \`must-exist\` prevents creating one. Check that the disk is mounted`);
  }
}

/** Locks the folder of a cluster that is not running while `work` runs. Rejects with `no-cluster`, `in-use` or `live-copy`. */
export async function withLockedFolder<T>(folder: string, work: () => Promise<T>): Promise<T> {
  requireCluster(folder);
  const unlock = lockFolder(folder);
  try {
    migrateFolder(folder);
    await requireOneMoment(folder);
    return await work();
  } finally {
    unlock();
  }
}

/** The transactions in the log of a node. It may have forgotten those up to one of the horizons. */
type Memory = {
  committed: TxnId[];
  unled: Set<TxnId>;
  /** The leaders of three-phase transactions. */
  leaders: Map<TxnId, NodeId>;
  known: Set<TxnId>;
  horizons: Horizon[];
};

/**
 * Throws `live-copy` when a store of a copied folder has commits that another one does not know. A folder that was copied while
 * no program used it is never refused, also after a crash: before a commit all others have it on disk.
 */
export async function requireOneMoment(folder: string): Promise<void> {
  if (!isDoubtfulCopy(folder) || !isFile(join(folder, SHAPE_FILE))) return;
  const shape = readShape(folder, {});
  const specs = storedSpecsOf(folder, shape);
  const examiner = new Examiner();
  try {
    const logs = new Map<NodeId, readonly LogRecord[]>();
    for (const spec of specs) {
      await examiner.open(targetOf(spec));
      logs.set(spec.self, (await examiner.past({ rows: false, changes: [] })).records);
    }
    if (areOfOneMoment(logs, shape)) return;
  } catch (error) {
    // A copy that could not be examined must not pass as sound.
    if (asAyesError(error).code === "overloaded") throw error;
    // `stale-store`: its epoch was copied later than the store. Its node reports other errors when it starts.
    if (asAyesError(error).code !== "stale-store") return;
  } finally {
    examiner.close();
  }
  throw new AyesError("live-copy");
}

/**
 * Before anything commits, every replica has it on disk, and its coordinator too unless a client has counted the votes
 * (VOTE1) or the only replica has decided (ONE2). In three-phase commit a replica may have led, and only `prepared` records name the
 * leader (3PC3). In an up-set some can do without the others.
 */
export function areOfOneMoment(
  logs: ReadonlyMap<NodeId, readonly LogRecord[]>,
  { coordinators, replicas, membership }: Pick<Shape, "coordinators" | "replicas" | "membership">,
): boolean {
  if (membership === "up-set") return true;
  const memories = new Map([...logs].map(([node, records]) => [node, memoryOf(records)]));
  const isKnownAt = (txn: TxnId) => (node: NodeId) => recalls(memories.get(node), txn);
  const needsNoCoordinator = (txn: TxnId) => [...memories.values()].some(({ unled }) => unled.has(txn));
  const isKnown = (txn: TxnId) =>
    replicas.every(isKnownAt(txn)) &&
    [...memories.values()].every(({ leaders }) => recalls(memories.get(leaders.get(txn) ?? ""), txn)) &&
    (needsNoCoordinator(txn) || coordinators.some(isKnownAt(txn)));
  return [...memories.values()].every(({ committed }) => committed.every(isKnown));
}

function memoryOf(records: readonly LogRecord[]): Memory {
  const partsOf = (record: LogRecord) => (record.kind === "prepared" ? partsIn(record) : []);
  const known = new Set(records.flatMap((record) => ("txn" in record ? [record.txn, ...partsOf(record)] : [])));
  const committed = records.flatMap((record) =>
    isEnd(record) && record.outcome === "committed" && record.position ? [record.txn] : [],
  );
  const unled = new Set(records.flatMap((record) => ("txn" in record && isUnled(record) ? [record.txn] : [])));
  const horizons = records.flatMap((record) => (record.kind === "forgotten" ? [record.horizon] : []));
  const prepared = records.filter((record) => record.kind === "prepared");
  const leaders = new Map(
    prepared.flatMap(({ txn, coordinator, membership }) => (membership ? [[txn, coordinator]] : [])),
  );
  return { committed, unled, leaders, known, horizons };
}

function isUnled(record: LogRecord): boolean {
  return (
    ("attempt" in record && record.attempt === COUNTED) ||
    (record.kind === "concluded" && (wayOf(record) === "alone" || record.membership !== undefined))
  );
}

function recalls(memory: Memory | undefined, txn: TxnId): boolean {
  return (
    memory === undefined || memory.known.has(txn) || memory.horizons.some((horizon) => mayHaveForgotten(txn, horizon))
  );
}
