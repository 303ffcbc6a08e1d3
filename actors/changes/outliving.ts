/**
 * Lets the running nodes go on without a node that may have failed last, and that does not come back (3PC12, UP5).
 *
 * After a total failure, their logs cannot show that this node has decided nothing alone. Its own log usually can, even if its
 * storage is damaged. Otherwise only an operator can accept the risk, and the old storage must then never run again.
 */

import type { InDoubt, LogEvidence } from "../in-doubt/doubt.js";
import { lastToFail } from "../membership/view.js";
import type { Order } from "../message.js";
import type { NodeId, TxnId } from "../transaction.js";
import { lackedCommit, orderFor, type Readable, showsLastCommit } from "./old-storage.js";
import { listed, type Procedure, Refusal, type Standing, step } from "./steps.js";

/** How long the running nodes get to find an outcome among themselves, before a missing proof counts. */
const PATIENCE_MS = 2000;
const RESUMED_WITHIN_MS = 10_000;
const POLL_MS = 20;

/** UP5. The replicas that were `inSync` at the last clean stop. Those that are `unchanged` have not run since. */
export type CleanStop = { inSync: NodeId[]; unchanged: NodeId[] };

/** `forced`: the node whose commits and decisions an operator gives up. */
export type Grounds = { forced?: NodeId | undefined; cleanStop?: CleanStop | undefined };

/** 3PC12. Ends the three-phase commits that wait for a node that is kept down. Returns a refusal if some need an operator. */
export function* endTransactionsOf(node: NodeId, force: boolean): Procedure<Refusal | undefined> {
  let old: Readable | undefined;
  for (const end = (yield* step("now")) + PATIENCE_MS; ; yield* step("sleep", POLL_MS)) {
    const isLate = (yield* step("now")) >= end;
    const standings = yield* step("standings");
    if (!standings.some(({ open }) => open.some(({ attempt }) => attempt !== undefined))) return undefined;
    if (awaiting(node, standings).size > 0) old ??= yield* step("readStorage", node);
    const unproven = old ? yield* reportOutcomes(node, old, standings) : [];
    if (!isLate) continue;
    if (unproven.length > 0 && !force) return undecided(node, unproven);
    yield* giveUp(node, unproven, standings);
    return undefined;
  }
}

/**
 * MEM12. Tells the replicas in doubt the outcomes of two-phase commits that the old storage has, as the node would have done (CT1).
 * A coordinator that is not up may have lost its log, and then no other storage has these outcomes.
 */
export function* passOnOutcomes(node: NodeId, replicas: readonly NodeId[]): Procedure {
  const others = (yield* step("standings")).filter((standing) => standing.node !== node);
  if (others.every(({ state }) => state === "up")) return;
  let old: Readable | undefined;
  for (const { node: target, open } of others.filter((other) => replicas.includes(other.node))) {
    for (const { txn, twoPhaseAttempt: attempt } of open) {
      if (attempt === undefined) continue;
      old ??= yield* step("readStorage", node);
      const order = orderFor(node, old, { txn, attempt });
      if (order?.kind === "decide") yield* step("obey", target, order);
    }
  }
}

/**
 * UP5. Lets the in-sync replicas resume without those whose storage is lost. Returns those replicas once another one serves, and
 * throws a refusal if only an operator can decide. It does nothing while a replica serves, or another one may come back.
 */
export function* resumeWithoutLost(grounds: Grounds): Procedure<NodeId[]> {
  const first = yield* step("standings");
  const lost = new Map<NodeId, Readable>();
  const isSame = (standing: Standing): boolean =>
    first.some(
      ({ node, state, epoch }) => node === standing.node && state === standing.state && epoch === standing.epoch,
    );
  if (!isStopped(first) || !first.some(({ state }) => state === "lost")) return [];
  for (const { node, state } of first) if (state === "lost") lost.set(node, yield* step("readStorage", node));
  for (const beganAt = yield* step("now"); ; yield* step("sleep", POLL_MS)) {
    const waitedMs = (yield* step("now")) - beganAt;
    const standings = yield* step("standings");
    // A replica that has run meanwhile may have committed more than was read.
    if (!isStopped(standings) || !standings.every(isSame) || waitedMs >= RESUMED_WITHIN_MS) return [...lost.keys()];
    const refusals: (Refusal | undefined)[] = [];
    for (const [node, old] of lost)
      refusals.push(yield* outlive(node, old, standings, grounds, waitedMs >= PATIENCE_MS));
    const refusal = refusals.find((one) => one !== undefined);
    if (refusal) throw refusal;
  }
}

function isStopped(standings: readonly Standing[]): boolean {
  const isWaiting = ({ state, membership }: Standing): boolean => state === "up" && membership?.serves === false;
  return standings.some(isWaiting) && standings.every((one) => isWaiting(one) || one.state === "lost");
}

/** An open transaction may change the view, so the last group to fail is certain only when that group has none. */
function* outlive(
  node: NodeId,
  old: Readable,
  standings: readonly Standing[],
  { forced, cleanStop }: Grounds,
  isLate: boolean,
): Procedure<Refusal | undefined> {
  const reports = standings.flatMap(({ node, membership }) =>
    membership ? [{ ...membership, node, inDoubt: false }] : [],
  );
  const { last } = lastToFail(reports, []);
  const group = standings.filter((one) => one.state === "up" && last.includes(one.node));
  const names = group.map((one) => one.node);
  const unproven = (yield* reportOutcomes(node, old, standings)).filter((txn) => awaiting(node, group).has(txn));
  if (unproven.length > 0 && isLate) {
    if (forced !== node) return undecided(node, unproven);
    yield* giveUp(node, unproven, standings);
  }
  if (group.length === 0)
    return new Refusal("unavailable", "no running replica was in the last view. No storage was replaced");
  if (!last.includes(node) || group.some(({ open }) => open.length > 0)) return undefined;
  const wasInSync = cleanStop?.unchanged.includes(node) && names.every((name) => cleanStop.inSync.includes(name));
  const doubt = yield* doubtAbout(node, old, names, wasInSync === true);
  if (doubt !== undefined && forced !== node) return lacking(node, doubt);
  // Storage that has seen the whole group fail would resume without it (UP3).
  const survived = old.records.findLast((record) => record.kind === "survived");
  const isCurrent = survived && reports.every(({ number }) => number <= survived.number);
  if (doubt !== undefined || (isCurrent && !names.some((name) => survived.up.includes(name))))
    yield* step("condemn", node, `${names.join(", ")} went on without the storage of ${node}`);
  for (const name of names) yield* step("obey", name, { kind: "outlive", nodes: [node] });
  return undefined;
}

/** Why the group may lack a commit of the lost replica. Undefined if each of its members has them all. */
function* doubtAbout(
  node: NodeId,
  old: Readable,
  group: readonly NodeId[],
  wasInSync: boolean,
): Procedure<string | undefined> {
  for (const member of group) {
    const commit = lackedCommit(old, yield* step("readStorage", member));
    if (commit) return lackText(member, commit.txn, node);
  }
  if (wasInSync || showsLastCommit(old)) return undefined;
  return `${node} may have failed last, and its log cannot show that the other replicas have all its commits`;
}

export function lackText(source: NodeId, txn: TxnId, node: NodeId): string {
  return `${source} lacks transaction ${txn}, which ${node} has committed`;
}

/** MEM12. */
export function lacking(node: NodeId, reason: string): Refusal {
  const next = `put the latest undamaged folder of a replica back, or restore a backup. To go on without the commits that only ${node} has, run \`ayes repair ${node} force\``;
  return new Refusal("stale-store", `${reason}. No storage was replaced`, { node, next });
}

/** The open transactions of a `Standing`, from what a node reports of each. */
export function openAt(inDoubt: readonly InDoubt[], evidence: readonly LogEvidence[]): Standing["open"] {
  return inDoubt.map(({ txn, waitingFor }, index) => {
    const { promise, operational } = evidence[index] ?? {};
    const attempt = promise?.protocol === "3pc" && !operational ? promise.attempt : undefined;
    return { txn, waitingFor, attempt, twoPhaseAttempt: promise?.protocol === "2pc" ? promise.attempt : undefined };
  });
}

/** The three-phase commits whose recovery waits for this node. */
function awaiting(node: NodeId, standings: readonly Standing[]): Set<TxnId> {
  const open = standings.flatMap((standing) => standing.open);
  return new Set(
    open.flatMap(({ txn, attempt, waitingFor }) => (attempt !== undefined && waitingFor.includes(node) ? [txn] : [])),
  );
}

/** Sends what the old log proves to each process that recovers. Returns the transactions of which it proves nothing. */
function* reportOutcomes(node: NodeId, old: Readable, standings: readonly Standing[]): Procedure<TxnId[]> {
  const [blocked, unproven] = [awaiting(node, standings), new Set<TxnId>()];
  for (const { node: target, open } of standings) {
    for (const { txn, attempt } of open) {
      if (attempt === undefined || !blocked.has(txn)) continue;
      const order = orderFor(node, old, { txn, attempt });
      if (order) yield* step("obey", target, order);
      else unproven.add(txn);
    }
  }
  return [...unproven];
}

function* giveUp(node: NodeId, txns: readonly TxnId[], standings: readonly Standing[]): Procedure {
  if (txns.length === 0) return;
  yield* step("condemn", node, `the other nodes have ended transactions without the storage of ${node}`);
  for (const { node: target, open } of standings) {
    const orders = open.flatMap(({ txn }): Order[] =>
      txns.includes(txn) ? [{ kind: "outlive", nodes: [node], txn }] : [],
    );
    for (const order of orders) yield* step("obey", target, order);
  }
}

function undecided(node: NodeId, txns: readonly TxnId[]): Refusal {
  const detail = `${node} may have failed last, and its log cannot show whether it has decided these transactions: ${listed(txns, ", ")}. No storage was replaced`;
  const next = `run \`ayes repair ${node} force\` to let the other nodes decide them. If ${node} has reported an outcome to a client, theirs may differ`;
  return new Refusal("in-doubt", detail, { node, next });
}
