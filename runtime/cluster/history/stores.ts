/** Reads the stores of a folder, each in a process of its own, and changes nothing. */

import type { Change, NodeId, TxnId } from "../../../actors/transaction.js";
import { inOrder } from "../../../storage/changes.js";
import type { StoreHistory } from "../../../storage/maintenance/history.js";
import type { Shape } from "../../api/cluster/shape.js";
import { asAyesError } from "../../api/errors.js";
import { targetOf } from "../../nodes/node-spec.js";
import { readShape } from "../data-folder/cluster-file.js";
import { requireFree } from "../data-folder/lock-file.js";
import { storedSpecsOf } from "../data-folder/specs.js";
import { Examiner } from "../examiner/examiner.js";
import { requireCluster } from "../maintenance/folder-checks.js";

export type ReadStore = { node: NodeId; past: StoreHistory | undefined; problem: string | undefined };

export type ReadFolder = {
  folder: string;
  shape: Shape;
  stores: ReadStore[];
  /** All changes that any store has, in order. */
  changes: Change[];
  /** The store whose data stand for all. */
  chief: StoreHistory | undefined;
};

/**
 * Reads all, or only what is about one transaction. Rejects with `no-cluster` when there is none and with `in-use` while a
 * program has it open.
 */
export async function readStores(folder: string, about?: TxnId): Promise<ReadFolder> {
  requireCluster(folder);
  requireFree(folder);
  const shape = readShape(folder, {});
  const specs = storedSpecsOf(folder, shape);
  const desks = await Promise.all(specs.map(async (spec) => ({ node: spec.self, ...(await opened(targetOf(spec))) })));
  try {
    const [chief] = desks
      .filter(({ node, problem }) => shape.replicas.includes(node) && problem === undefined)
      .sort((left, right) => right.size - left.size);
    const stores = await Promise.all(desks.map((desk) => read(desk, desk === chief, about)));
    const chiefPast = stores.find(({ node }) => node === chief?.node)?.past;
    const lacking = await Promise.all(desks.map((desk, index) => lackedBy(chiefPast, desk, stores[index]?.past)));
    const changes = [...(chiefPast?.changes ?? []), ...onlyOnce(lacking.flat())];
    return { folder, shape, stores, changes: changes.sort(inOrder), chief: chiefPast };
  } finally {
    for (const { examiner } of desks) examiner.close();
  }
}

type Desk = { node: NodeId; examiner: Examiner; problem: string | undefined; size: number };

async function opened(target: Parameters<Examiner["open"]>[0]): Promise<Omit<Desk, "node">> {
  const examiner = new Examiner();
  await examiner.ready;
  const found = await examiner.open(target).catch((error: unknown) => ({ problem: asAyesError(error).message }));
  return "problem" in found ? { examiner, ...found, size: 0 } : { examiner, problem: undefined, size: found.size };
}

async function read({ node, examiner, problem }: Desk, isChief: boolean, about?: TxnId): Promise<ReadStore> {
  if (problem !== undefined) return { node, past: undefined, problem };
  try {
    const past = await examiner.past({
      rows: isChief && about === undefined,
      changes: isChief ? "whole" : "places",
      about,
    });
    return { node, past, problem: undefined };
  } catch (error) {
    return { node, past: undefined, problem: asAyesError(error).message };
  }
}

/** Whole changes that a store has and the chief lacks. */
async function lackedBy(
  chief: StoreHistory | undefined,
  desk: Desk,
  past: StoreHistory | undefined,
): Promise<Change[]> {
  if (!chief || !past || past === chief) return [];
  const known = new Set(chief.changes.map(({ txn }) => txn));
  const left = chief.progress.left;
  const lacked = past.changes.filter((change) => change.position > left && !known.has(change.txn));
  if (lacked.length === 0) return [];
  const names = new Set(lacked.map(({ txn }) => txn));
  const positions = lacked.map(({ position }) => position);
  const told = await desk.examiner.past({ rows: false, changes: positions }).catch(() => undefined);
  return told?.changes.filter((change) => names.has(change.txn)) ?? [];
}

function onlyOnce(changes: readonly Change[]): Change[] {
  return [...new Map(changes.map((change) => [change.txn, change])).values()];
}
