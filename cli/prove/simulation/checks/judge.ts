/** Judges whether a run kept every promise. A violation names the promise and says what was seen. */

import { EXPIRIES, expiryIn, expiryKey, isExpiry } from "../../../../actors/data/expiry.js";
import { prefixRange } from "../../../../actors/data/key-order.js";
import { VIEW_KEY } from "../../../../actors/membership/view.js";
import { FORGOTTEN_ROWS } from "../../../../actors/outcomes/forgotten-ids.js";
import {
  type Key,
  type NodeId,
  type Operation,
  storedBy,
  type TxnId,
  type Write,
} from "../../../../actors/transaction.js";
import type { SimulatedCluster } from "../cluster.js";
import { ACCOUNTS } from "../deeds.js";
import type { SimulatedFollower } from "../follower.js";
import type { History, Sight } from "../history.js";
import { strayContents } from "./contents.js";
import type { Evidence } from "./evidence.js";
import { differences, Model } from "./model.js";
import { type Act, serialOrder } from "./order.js";
import { brokenRules, wrongTotal } from "./rules.js";
import { flawsInSequence } from "./sequence.js";

export type PromiseName =
  | "agreement"
  | "durability"
  | "truth to clients"
  | "strict serializability"
  | "rules of applications"
  | "equal replicas"
  | "contents of files"
  | "changes in order"
  | "termination"
  | "bounded traffic"
  | "restored disks are found"
  | "no healthy node is accused"
  | "no broken assumption";

export type Violation = { promise: PromiseName; says: string };

export type RunRecord = { history: History; evidence: Evidence };

const EVERYTHING = 1_000_000;

/** Judges a run that has settled. */
export function judge(
  cluster: SimulatedCluster,
  seen: RunRecord,
  followers: readonly SimulatedFollower[],
): Violation[] {
  const { history, evidence } = seen;
  const found: Violation[] = [];
  const add = (promise: PromiseName, says: readonly string[]) =>
    found.push(...says.map((text) => ({ promise, says: text })));
  add("agreement", [...evidence.findings, ...evidence.differences()]);
  add("truth to clients", [...history.contradictions, ...untrue(history, evidence)]);
  add("truth to clients", repeated(history, evidence));
  const order = serialOrder(history, evidence, ordersExpiry(cluster));
  if (!Array.isArray(order)) add("strict serializability", [order.cycle]);
  else if (found.length === 0) {
    const { contradictions, broken } = replayed(order, seen, cluster);
    add("strict serializability", contradictions);
    add("rules of applications", broken);
  }
  add("rules of applications", unruly(history));
  add("equal replicas", unequal(cluster));
  add(
    "contents of files",
    cluster.replicas.flatMap((node) => strayContents(cluster.actor(node))),
  );
  add("termination", unexpired(cluster));
  add("changes in order", flawsInSequence(cluster, seen, followers));
  return found;
}

/** EXP4. When an in-sync replica fails, the others go by their own clocks to tell what it may have found expired. */
function ordersExpiry(cluster: SimulatedCluster): boolean {
  const actors = cluster.nodes.map((node) => cluster.actor(node));
  return actors.every(({ core }) => core?.membership() === undefined) || !actors.some(({ wasClockSet }) => wasClockSet);
}

/** Checks certain answers to clients against what the nodes recorded. */
function untrue(history: History, evidence: Evidence): string[] {
  return [...history.transactions.values()].flatMap(({ txn, told, mayRunAgain }) => {
    const committed = evidence.committed(txn);
    if (told === "committed" && !committed) return [`${txn} was reported as committed, but no node recorded a commit`];
    return told === "aborted" && committed && !mayRunAgain
      ? [`${txn} was reported as aborted, but it took effect`]
      : [];
  });
}

/** Finds functions that took effect more than once. Lost messages are no excuse for that. */
function repeated(history: History, evidence: Evidence): string[] {
  const effects = new Map<string, TxnId[]>();
  for (const [txn, { name }] of history.attempts) {
    const isCertain = history.transactions.get(txn)?.mayRunAgain === false;
    if (isCertain && evidence.committed(txn)) effects.set(name, [...(effects.get(name) ?? []), txn]);
  }
  const several = [...effects].filter(([, txns]) => txns.length > 1);
  return several.map(([name, txns]) => `${name} took effect ${txns.length} times: as ${txns.join(" and ")}`);
}

/** Checks that no read of a function breaks the rules of the applications. */
function unruly({ readings, attempts }: History): string[] {
  const sights = [...readings, ...[...attempts.values()].map(({ seen }) => seen)];
  return sights.flatMap(({ pages }) =>
    pages
      .filter(({ range }) => JSON.stringify(range) === WHOLE_BANK)
      .flatMap(({ entries }) => wrongTotal(new Map(entries.map(({ key, stored }) => [key, stored])))),
  );
}

const WHOLE_BANK = JSON.stringify(prefixRange(ACCOUNTS));

/** Does everything once more, one after the other, in that order: it must find and leave the same, and break no rule. */
function replayed(
  order: readonly Act[],
  { history, evidence }: RunRecord,
  cluster: SimulatedCluster,
): { contradictions: string[]; broken: string[] } {
  const model = new Model();
  const contradictions: string[] = [];
  let broken: string[] = [];
  for (const { name, deed } of order) {
    model.date = deed.date ?? 0;
    if (deed.kind === "reading") contradictions.push(...model.contradict(`${name} at ${deed.replica} found`, deed));
    else {
      const attempt = history.attempts.get(deed.txn);
      if (attempt) contradictions.push(...model.contradict(`the function of ${deed.txn} had read`, attempt.seen));
      const writes = evidence.writesOf(deed.txn);
      contradictions.push(...model.perform(deed.txn, carriedOut(deed.operations, writes), deed.checks));
      model.date = 0;
      contradictions.push(...model.contradict(`${deed.txn} left`, sightOf(writes)));
      if (broken.length === 0) broken = brokenRules(model.data).map((text) => `${text}, after ${deed.txn}`);
    }
  }
  contradictions.push(...cluster.replicas.flatMap((replica) => leftOver(replica, cluster, model)));
  return { contradictions, broken };
}

/** The read that follows directly after these writes. */
function sightOf(writes: readonly Write[]): Sight {
  const values = writes.map(storedBy);
  return { keys: writes.map(({ key }) => key), values, pages: [] };
}

/** Finds data that a replica should not have in the end. */
function leftOver(replica: NodeId, cluster: SimulatedCluster, model: Model): string[] {
  const storage = cluster.actor(replica).storage;
  const keys = new Set([...model.data.keys(), ...replicatedKeys(cluster, replica)]);
  keys.delete(VIEW_KEY);
  return [...keys].flatMap((key) => differences(`${replica} ends with ${key}`, storage?.get(key), model.data.get(key)));
}

/** Checks that no expired key is left in the end: then everything was due, and an expirer was there. */
export function unexpired(cluster: SimulatedCluster): string[] {
  return cluster.replicas.flatMap((node) => {
    const [row] = cluster.actor(node).storage?.scan(EXPIRIES, 1) ?? [];
    return row ? [`${expiryIn(row.key).key} has expired, but is not removed at ${node}`] : [];
  });
}

function unequal(cluster: SimulatedCluster): string[] {
  const [first, ...others] = cluster.replicas.map((node) => ({ node, rows: rowsOf(cluster, node) }));
  return others
    .filter(({ rows }) => rows !== first?.rows)
    .map(({ node }) => `${node} and ${first?.node} hold different data`);
}

function rowsOf(cluster: SimulatedCluster, node: string): string {
  const storage = cluster.actor(node).storage;
  return JSON.stringify(replicatedKeys(cluster, node).map((key) => [key, storage?.get(key)]));
}

/** Each node keeps the hashes of forgotten ids for itself, and no transaction writes them. */
function replicatedKeys(cluster: SimulatedCluster, node: NodeId): Key[] {
  const keys = cluster.actor(node).storage?.keys("", EVERYTHING) ?? [];
  return keys.filter((key) => !key.startsWith(FORGOTTEN_ROWS));
}

/** The operations without the removals that found nothing to remove: where those stand among others, nothing says. */
function carriedOut(operations: readonly Operation[], writes: readonly Write[]): Operation[] {
  const rows = new Set(writes.flatMap(({ key }) => (isExpiry(key) ? [key] : [])));
  return operations.filter(
    (operation) => operation.op !== "expire" || rows.has(expiryKey(operation.at, operation.key)),
  );
}
