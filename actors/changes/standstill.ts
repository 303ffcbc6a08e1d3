/** The conditions that a change waits for: no transaction is open, no node needs the one that leaves, and another has the data. */

import type { InDoubt } from "../in-doubt/doubt.js";
import type { Millis, NodeId, TxnId } from "../transaction.js";
import { listed, type Procedure, Refusal, type Sighting, step } from "./steps.js";

/** How long new transactions wait for others to end. Then they go on, and the change tries again. */
const REST_WITHIN_MS = 2000;
const TRIES = 5;
const PAUSE_MS = 500;
const POLL_MS = 5;
/** Transactions that wait for votes end at their deadlines, usually after 5 s. */
const VOTES_WITHIN_MS = 15_000;

/** Why a node is not at rest. `isStuck`: it waits for a node that is down. */
type Unrest = { says: string; isStuck?: boolean };

/**
 * MEM3. Runs `work` at a moment when no transaction is open at any running node, and returns how long transactions had to wait.
 * Clients may be waiting for a `leaving` node that is down, so the work does not wait for their answers then.
 */
export function* inStandstill(work: () => Procedure, leaving?: NodeId): Procedure<Millis> {
  let unrest: Unrest[] = [];
  for (let tries = 0; tries < TRIES && !unrest.some(({ isStuck }) => isStuck); tries += 1) {
    if (tries > 0) yield* step("sleep", PAUSE_MS);
    const shutAt = yield* step("now");
    yield* step("shut");
    try {
      unrest = yield* rest(undefined, () => awaitedClients(leaving));
      if (unrest.length > 0) continue;
      yield* work();
      return Math.round((yield* step("now")) - shutAt);
    } finally {
      yield* step("open");
    }
  }
  throw unsettled(unrest);
}

function* awaitedClients(leaving: NodeId | undefined): Procedure<Unrest[]> {
  const isIdle = (yield* step("isIdle")) || (leaving !== undefined && !(yield* step("isRunning", leaving)));
  return isIdle ? [] : [{ says: "clients are still waiting for a transaction to finish" }];
}

/** MEM4. Returns the replicas that have all data, once every node knows that this one is down and no transaction needs it. */
export function* requireAbsent(node: NodeId, replicas: readonly NodeId[]): Procedure<NodeId[]> {
  const unrest = yield* rest(node);
  if (unrest.length > 0) throw unsettled(unrest);
  return yield* requireOthers(node, replicas);
}

/** MEM5. The replicas that have all data when this one is gone. There must be one. */
export function* requireOthers(node: NodeId, replicas: readonly NodeId[], excusesHung = false): Procedure<NodeId[]> {
  const others = replicas.filter((other) => other !== node);
  const lacks = yield* step("lacksOf", others, excusesHung);
  const serving = others.filter((_, index) => lacks[index] === undefined);
  if (serving.length > 0) return serving;
  const why = others.length === 0 ? "" : ` (${lacks.join("; ")})`;
  const detail = `no running replica other than ${node} has all the data${why}. Nothing was changed`;
  throw new Refusal("unavailable", detail, { node });
}

/**
 * MEM6. Waits until no vote of a node that is down can still be counted. That stays so while the node is down. Unlike a
 * standstill, this allows transactions in doubt.
 */
export function* awaitVotes(node: NodeId): Procedure {
  const end = (yield* step("now")) + VOTES_WITHIN_MS;
  while (!(yield* step("restsWithout", node))) {
    if ((yield* step("now")) >= end) {
      const detail = `transactions that began without ${node} are still in progress`;
      throw new Refusal("unavailable", detail, { next: "try again in a moment", node });
    }
    yield* step("sleep", POLL_MS);
  }
}

/** Returns an empty list when all nodes are at rest. A node that is down has forgotten what it had not decided. */
function* rest(absent: NodeId | undefined, clients?: () => Procedure<Unrest[]>): Procedure<Unrest[]> {
  for (const end = (yield* step("now")) + REST_WITHIN_MS; ; yield* step("sleep", POLL_MS)) {
    const awaited = clients ? yield* clients() : [];
    const sightings = yield* step("survey", absent);
    const down = [...sightings.filter(({ isDown }) => isDown).map(({ node }) => node), ...(absent ? [absent] : [])];
    const lost = lostVotes(sightings, down);
    const unrest = sightings.flatMap((sighting) => unrestOf(sighting, down, lost, absent));
    if (unrest.length + awaited.length === 0) return [];
    if ((yield* step("now")) >= end) return unrest.length > 0 ? unrest : awaited;
  }
}

/**
 * VOTE3. The transactions that only wait to learn whether a node that is down had prepared them. New storage for that node
 * answers the question, and a node that leaves need not answer (MEM1).
 */
function lostVotes(sightings: readonly Sighting[], down: readonly NodeId[]): Set<TxnId> {
  const isLost = ({ phase, waitingFor }: InDoubt): boolean =>
    phase === "gathering" && waitingFor.every((node) => down.includes(node));
  return new Set(sightings.flatMap(({ open }) => open.filter(isLost)).map(({ txn }) => txn));
}

function unrestOf(
  { node, silence, open, need }: Sighting,
  down: readonly NodeId[],
  lost: ReadonlySet<TxnId>,
  absent: NodeId | undefined,
): Unrest[] {
  if (silence !== undefined) return [{ says: silence }];
  const undecided = open.filter((one) => !lost.has(one.txn) && !isOver(one, down));
  if (undecided.length > 0) {
    return undecided.map(({ txn, phase, waitingFor }) => ({
      says: `transaction ${txn} is ${phase} at ${node}${waitingFor.length > 0 ? `, which is waiting for ${waitingFor.join(", ")}` : ""}`,
      isStuck: waitingFor.some((other) => down.includes(other)),
    }));
  }
  if (need === "vote") return [{ says: `${node} may still request a vote from ${absent}` }];
  return need === "in-sync" ? [{ says: `${node} still counts ${absent} as an in-sync replica` }] : [];
}

/** MEM1. A commit that only lacks the acknowledgements of nodes that are down. */
function isOver({ role, phase, waitingFor }: InDoubt, down: readonly NodeId[]): boolean {
  return role === "coordinator" && phase === "committed" && waitingFor.every((node) => down.includes(node));
}

function unsettled(unrest: readonly Unrest[]): Refusal {
  const named = listed([...new Set(unrest.map(({ says }) => says))], "; ");
  return new Refusal("in-doubt", `the cluster did not become idle: ${named}. Nothing was changed`);
}
