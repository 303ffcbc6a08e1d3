/**
 * Adds, removes, replaces and repairs a replica while the cluster runs (MEM1 to MEM8).
 *
 * A transaction is right because every member has prepared it. So the members change only when no vote is missing and no
 * transaction is in doubt, and no node may act on the old list afterwards. One step writes the members to disk. A restart after
 * any step therefore has the old members or the new ones, and needs no record of the change.
 */

import { RAISE } from "../reads/positions.js";
import type { Millis, NodeId } from "../transaction.js";
import { epochOfNewStorage } from "./new-epoch.js";
import { endTransactionsOf, passOnOutcomes } from "./outliving.js";
import { awaitVotes, inStandstill, requireAbsent, requireOthers } from "./standstill.js";
import { type Keeper, type Layout, type Members, orderOf, type Procedure, Refusal, step } from "./steps.js";

/** `waitedMs`: how long transactions had to wait. */
export type Changed = { source: NodeId; waitedMs: Millis };

export function* add(node: NodeId, layout: Layout): Procedure<Changed> {
  const sources = yield* checked(node, layout);
  // Every old member takes part in every commit, so a new machine may vote before the members are written to disk.
  let source = layout.isRemote ? "" : yield* step("copy", node, sources, yield* epochOfNewStorage(node));
  const waitedMs = yield* inStandstill(function* () {
    if (layout.isRemote) source = yield* admitMachine(node, layout);
    else yield* admit(node, layout);
    yield* step("spreadUploads");
  });
  return { source, waitedMs };
}

export function* remove(node: NodeId, layout: Layout): Procedure<Millis> {
  if (layout.replicas.length === 1)
    throw new Refusal("invalid", `${node} cannot be removed, because it is the last replica`, { node });
  // A replica that has restarted waits for the hung ones, and serves once they are stopped (VOUCH1).
  const survivors = yield* checked(node, layout, true);
  // Two hung replicas could otherwise never be removed.
  yield* step("stopHung", without(layout.replicas, node, ...survivors));
  return yield* whileStopped(node, "being removed", () => expel(node, layout));
}

/** The members stay the same. On one machine, the replica keeps serving while its new storage is copied. */
export function* replace(node: NodeId, layout: Layout): Procedure<Changed> {
  const beganAt = yield* step("now");
  if (layout.isRemote) {
    const source = yield* repair(node, layout, false);
    return { source, waitedMs: Math.round((yield* step("now")) - beganAt) };
  }
  const source = yield* step("copy", node, yield* checked(node, layout), yield* epochOfNewStorage(node));
  const waitedMs = yield* whileStopped(node, "being replaced", function* () {
    yield* raisePositions(yield* requireAbsent(node, layout.replicas), layout);
    yield* renew(node);
    yield* step("place", node, "replaced");
    yield* step("restart", node);
    yield* step("spreadUploads");
  });
  return { source, waitedMs };
}

/**
 * Gives a replica a copy of another replica's storage, and returns that source. The lost log had votes, but every transaction
 * takes the votes of all replicas. So after `awaitVotes`, each healthy replica has prepared whatever can still commit. The
 * repaired replica is then in doubt about the same transactions as its source. `compare`: the replicas may differ.
 * `force`: the other nodes may decide transactions that the old storage may have decided (3PC12).
 */
export function* repair(node: NodeId, layout: Layout, compare: boolean, force = false): Procedure<NodeId> {
  // This comes before the node is stopped, because it may be the only complete replica.
  yield* checked(node, layout);
  yield* step("stop", node, "being repaired");
  try {
    if (layout.isRemote) {
      // The old machine or its old disk may come back, and must not vote then.
      yield* step("retire", node, true);
      yield* step("enroll", layout);
    }
    const undecided = layout.membership === "all" && (yield* endTransactionsOf(node, force));
    if (undecided) throw undecided;
    if (layout.membership === "all") yield* passOnOutcomes(node, layout.replicas);
    // An in-sync replica that is down takes part in no transaction, and catches up before it votes.
    if (layout.membership === "all") yield* awaitVotes(node);
    const serving = yield* requireOthers(node, layout.replicas);
    yield* raisePositions(serving, layout);
    const sources = compare ? yield* step("soundOf", serving) : serving;
    const epoch = yield* epochOfNewStorage(node);
    const source = layout.isRemote ? (sources[0] as NodeId) : yield* step("copy", node, sources, epoch);
    if (!layout.isRemote) yield* step("place", node, "damaged");
    yield* step("restart", node, layout.isRemote ? { source, epoch } : undefined);
    return source;
  } catch (error) {
    yield* step("release", node);
    throw error;
  }
}

function* checked(node: NodeId, { replicas }: Layout, excusesHung = false): Procedure<NodeId[]> {
  const others = yield* requireOthers(node, replicas, excusesHung);
  yield* step("check", others);
  return others;
}

/** MEM2. For all nodes, the new replica is first a member that is down. */
function* admit(node: NodeId, layout: Layout): Procedure {
  const after = withReplicas(layout, [...layout.replicas, node]);
  yield* step("enroll", after);
  try {
    yield* raisePositions(yield* requireAbsent(node, layout.replicas), after);
    yield* renew(node);
    yield* step("place", node, "removed");
    yield* step("saveMembers", after);
  } catch (error) {
    yield* step("enroll", layout);
    throw error;
  }
  yield* step("assign", after);
  try {
    yield* step("launch", node);
  } catch (error) {
    yield* step("stop", node, "being removed");
    try {
      yield* expel(node, { ...layout, ...after });
    } catch {
      // The node stays a member that does not start, and the status says so. The caller needs the first error.
      yield* step("release", node);
    }
    throw error;
  }
}

/** The first step retires the machine's storage, so that the storage of an interrupted attempt is never accepted later. */
function* admitMachine(node: NodeId, layout: Layout): Procedure<NodeId> {
  const after = withReplicas(layout, [...layout.replicas, node]);
  yield* step("retire", node, false);
  yield* step("dial", node, true);
  let isLaunched = false;
  try {
    yield* step("enroll", after);
    const sources = yield* requireAbsent(node, layout.replicas);
    yield* raisePositions(sources, after);
    const copy = { source: sources[0] as NodeId, epoch: yield* epochOfNewStorage(node) };
    yield* step("assign", after);
    isLaunched = true;
    yield* step("launch", node, copy);
    yield* step("saveMembers", after);
    return copy.source;
  } catch (error) {
    if (isLaunched) {
      yield* step("stop", node, "being removed");
      yield* step("discard", node);
    }
    yield* step("dial", node, false);
    yield* step("assign", layout);
    yield* step("enroll", layout);
    // POS8. The copy was ahead of its source, and a watch may have followed it.
    if (isLaunched) yield* raisePositions(layout.replicas, layout);
    throw error;
  }
}

/** Removes a node that is kept down. */
function* expel(node: NodeId, layout: Layout): Procedure {
  const after = withReplicas(layout, without(layout.replicas, node));
  yield* raisePositions(yield* requireAbsent(node, layout.replicas), layout);
  if (layout.isRemote) yield* step("retire", node, false);
  else yield* step("saveMembers", after);
  yield* step("discard", node);
  yield* step("assign", after);
  yield* step("enroll", after);
}

/** Does the work in a standstill, with the node down. A node that fails is stopped at once, because nothing must wait for it. */
function* whileStopped(node: NodeId, keeper: Keeper, work: () => Procedure): Procedure<Millis> {
  try {
    yield* step("stopIfFailing", node, keeper);
    // The standstill names the transactions that remain.
    if (!(yield* step("isRunning", node))) yield* endTransactionsOf(node, false);
    return yield* inStandstill(function* () {
      yield* step("stop", node, keeper);
      yield* work();
    }, node);
  } catch (error) {
    yield* step("release", node);
    throw error;
  }
}

/**
 * POS8. The storage that leaves may have shown watches a position that no other replica has reached. The others rise above it
 * before that storage is gone, so no crash can come in between. A new copy is ahead of its source, so an addition counts too.
 */
function* raisePositions(replicas: readonly NodeId[], members: Members): Procedure {
  const order = { ...orderOf(members), floor: (yield* step("highestPosition", replicas)) + RAISE };
  yield* step("saveFloor", order);
  const raised = yield* step("raise", replicas, order);
  // A commit takes the highest proposal, so one replica is enough.
  if (raised.length === 0)
    throw new Refusal("unavailable", `${replicas.join(", ")} did not respond. Nothing was changed`);
}

/** The old storage may have started again since the copy, so the draft gets its epoch anew. */
function* renew(node: NodeId): Procedure {
  if (yield* step("renew", yield* epochOfNewStorage(node))) return;
  throw new Refusal("unavailable", "the new replica could not catch up with concurrent writes. Nothing was changed", {
    next: "try again when there are fewer writes",
  });
}

/** Every in-sync replica may coordinate. */
function withReplicas(layout: Layout, replicas: readonly NodeId[]): Members {
  const coordinators = layout.membership === "up-set" ? replicas : layout.coordinators;
  const wasAlone = layout.wasAlone === true || layout.replicas.length === 1;
  return { replicas: [...replicas], coordinators: [...coordinators], wasAlone };
}

function without(nodes: readonly NodeId[], ...others: NodeId[]): NodeId[] {
  return nodes.filter((node) => !others.includes(node));
}
