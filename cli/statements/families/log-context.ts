/**
 * Finds what a log no longer holds: the operations of its transactions, and the records that later ones have replaced. The log must
 * be readable while the cluster is in trouble, so a source that fails only leaves its part unknown.
 */

import { isLast, isPassing, type LogRecord, wayOf } from "../../../actors/record.js";
import type { Operation, Value } from "../../../actors/transaction.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { LIMITS } from "../../../runtime/api/limits.js";
import type { Key } from "../../../runtime/api/operations.js";
import { titleOfRequest } from "../../../runtime/cluster/tracing/trace-title.js";
import { positionAfterAll } from "../../../runtime/encoding/positions.js";
import { coreKey } from "../../../runtime/encoding/user-keys.js";
import { encodeValue } from "../../../runtime/encoding/values.js";

export type Story = { operations: string | undefined; replaced: readonly LogRecord[] };

/** `stories` is by transaction id. A coordinator has had no part in `bypassed` of the latest commits of `replica`. */
export type LogContext = {
  isDown: boolean;
  stories: Map<string, Story>;
  bypassed: number;
  replica: string;
  node: string;
};

/** Each of the newest transactions costs up to one request. Older ones get only what is known without that. */
const LOOKED_UP_MOST = 200;
/** The changes end before the oldest in-doubt transaction, so a request for later ones would wait. */
const CHANGES_DEADLINE_MS = 200;

export async function contextOf(
  cluster: ReturningCluster,
  node: string,
  log: LogRecord[],
  limit: number,
): Promise<LogContext> {
  const { nodes, cluster: id } = await cluster.status().catch(() => ({ nodes: [], cluster: "" }));
  const traces = await cluster.tracing.traces({ limit: LIMITS.traces }).catch(() => []);
  const { role, state = "up" } = nodes.find((one) => one.id === node) ?? {};
  const replica = nodes.find((one) => role === "coordinator" && one.role !== role && one.state === "up")?.id ?? "";
  const theirs = (replica ? await cluster.log(replica, limit).catch(() => []) : []) as LogRecord[];
  const traced = new Map(traces.map(({ txn, title }) => [txn, title]));
  const writes = new Map(
    [...theirs, ...log].flatMap((one) => (one.kind === "prepared" ? [[one.txn, one.writes]] : [])),
  );
  const latest = new Map(log.flatMap((record) => ("txn" in record ? [[record.txn, record] as const] : [])));
  const stories = [...latest].map(async ([txn, record], index): Promise<[string, Story]> => {
    const isNew = index >= latest.size - LOOKED_UP_MOST;
    const replaced = isNew && traced.has(txn) && isLast(record) ? await replacedAt(cluster, node, txn, log) : [];
    const since = isNew && "outcome" in record && record.position ? positionAfterAll(id, record.position - 1) : "";
    const operations =
      traced.get(txn) ?? titleOf(writes.get(txn) ?? (since ? await changesOf(cluster, txn, since) : []));
    return [txn, { operations, replaced }];
  });
  const bypassed = theirs.filter((record) => isWithoutCoordinator(record, latest)).length;
  const isDown = state !== "up" && state !== "catching-up";
  return { isDown, stories: new Map(await Promise.all(stories)), bypassed, replica, node };
}

function isWithoutCoordinator(record: LogRecord, recorded: ReadonlyMap<string, LogRecord>): boolean {
  if (record.kind !== "concluded" || record.outcome !== "committed" || record.membership) return false;
  return wayOf(record) !== "led" && wayOf(record) !== "register" && !recorded.has(record.txn);
}

async function replacedAt(
  cluster: ReturningCluster,
  node: string,
  txn: string,
  log: LogRecord[],
): Promise<LogRecord[]> {
  const { steps } = await cluster.tracing.trace(txn).catch(() => ({ steps: [] }));
  const held = log.filter((record) => "txn" in record && record.txn === txn).map(({ kind }) => kind);
  const written = steps.flatMap((step) => (step.node === node ? step.records.map(({ record }) => record) : []));
  return written.filter((record) => isPassing(record) && !held.includes(record.kind));
}

type Written = { key: Key; value: Value | undefined };

/** A change has the result of an addition, and neither files nor jobs. */
async function changesOf(cluster: ReturningCluster, txn: string, since: string): Promise<Written[]> {
  const page = await cluster.changes({ since, limit: 1, deadlineMs: CHANGES_DEADLINE_MS }).catch(() => undefined);
  const changes = page?.events.find((event) => event.txn === txn)?.changes ?? [];
  return changes.map(({ key, value }) => ({ key, value: value === undefined ? value : encodeValue(value) }));
}

function titleOf(writes: readonly Written[]): string | undefined {
  const operations = writes.map(({ key, value }): Operation => {
    return value !== undefined && value !== null
      ? { op: "put", key: coreKey(key), value }
      : { op: "del", key: coreKey(key) };
  });
  return titleOfRequest({ operations, checks: [] }).title;
}
