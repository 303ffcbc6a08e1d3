/** Checks the changes that watches got: none missing, none twice, in one order that agrees with real time. */

import { isOwnKey } from "../../../../actors/data/key-order.js";
import { isChangeId, VIEW_KEY } from "../../../../actors/membership/view.js";
import { RAISE } from "../../../../actors/reads/positions.js";
import type { Change, NodeId, Position } from "../../../../actors/transaction.js";
import { positionAfter, resumptionAt } from "../../../../runtime/encoding/positions.js";
import type { SimulatedCluster } from "../cluster.js";
import type { SimulatedFollower } from "../follower.js";
import type { History } from "../history.js";
import type { Evidence } from "./evidence.js";

/** The changes that a replica can report, and from which position on. */
type ReportedChanges = { node: NodeId; begin: Position; changes: Change[] };

/** A lost proposal may have been ahead of the known ones, so a commit moves by less than half of the raise. */
const LEAST_MOVE = RAISE / 16;

const ALL = { upTo: Number.MAX_SAFE_INTEGER, limit: Number.MAX_SAFE_INTEGER, bytes: Number.MAX_SAFE_INTEGER };

/** Checks the changes of a run that has settled. */
export function flawsInSequence(
  cluster: SimulatedCluster,
  { history, evidence }: { history: History; evidence: Evidence },
  followers: readonly SimulatedFollower[],
): string[] {
  const told = cluster.replicas.map((node) => toldBy(cluster, node)).sort((left, right) => left.begin - right.begin);
  const [longest] = told;
  if (!longest) return [];
  return [
    ...told.flatMap((other) => differences(longest, other)),
    ...told.flatMap((other) => badResumptions(other, cluster)),
    ...untrue(longest, evidence),
    ...outOfTime(longest, history),
    ...outOfOrder(longest, cluster),
    ...followers.flatMap((follower) => misheard(longest, follower)),
  ];
}

function toldBy(cluster: SimulatedCluster, node: NodeId): ReportedChanges {
  const { storage } = cluster.actor(node);
  const found = storage?.changes({ since: 0, ...ALL });
  if (!found || !storage) return { node, begin: Number.POSITIVE_INFINITY, changes: [] };
  if ("changes" in found) return { node, begin: 0, changes: withoutViews(found.changes) };
  const rest = storage.changes({ since: found.begin, ...ALL });
  return { node, begin: found.begin, changes: "changes" in rest ? withoutViews(rest.changes) : [] };
}

/** A replica does not learn afterwards which members there were while it was away. */
function withoutViews(changes: readonly Change[]): Change[] {
  return changes.filter(({ writes }) => writes.some(({ key }) => key !== VIEW_KEY));
}

function differences(longest: ReportedChanges, { node, begin, changes }: ReportedChanges): string[] {
  const [wanted, found] = [longest.changes.filter(({ position }) => position > begin), changes].map(textOf);
  return wanted === found ? [] : [`${node} reports ${found}, but ${longest.node} reports ${wanted}`];
}

/** Resumes a watch from the position of each change. Its first page must hold exactly the changes that follow. */
function badResumptions({ node, changes }: ReportedChanges, cluster: SimulatedCluster): string[] {
  const { storage } = cluster.actor(node);
  return changes.flatMap((change, index) => {
    const { since, unseen } = resumptionAt("simulated", positionAfter("simulated", change));
    const page = storage?.changes({ ...ALL, since, limit: 2 });
    if (!page || "begin" in page) return [`a watch cannot resume at ${node} after ${change.txn}`];
    const later = changes.slice(index + 1).filter(({ position }) => position <= page.upTo);
    const [wanted, found] = [later, withoutViews(unseen(page.changes))].map(textOf);
    return wanted === found
      ? []
      : [`a watch that resumes at ${node} after ${change.txn} gets ${found} instead of ${wanted}`];
  });
}

/** Each is one transaction that committed, with what it wrote, and all that did are there. */
function untrue({ node, begin, changes }: ReportedChanges, evidence: Evidence): string[] {
  const names = new Set(changes.map(({ txn }) => txn));
  const twice = names.size < changes.length ? [`${node} reports a transaction twice`] : [];
  const wrong = changes.flatMap(({ txn, writes }) => {
    const wrote = evidence.writesOf(txn).map(({ key, value }) => ({ key, value }));
    return JSON.stringify(wrote) === JSON.stringify(writes) ? [] : [`${node} reports the wrong writes for ${txn}`];
  });
  const missing = begin > 0 ? [] : evidence.writers().filter((txn) => !names.has(txn) && !isChangeId(txn));
  return [...twice, ...wrong, ...missing.map((txn) => `${node} does not report ${txn}, which committed`)];
}

/** Checks real time: a transaction that began after the reported end of another one stands behind it. */
function outOfTime({ changes }: ReportedChanges, history: History): string[] {
  const known = changes.flatMap(({ txn, position }) => {
    const deed = history.transactions.get(txn);
    // An abort is not the end of a commit. Whether the id was allowed to run again is judged with the answers to clients.
    const ended = deed?.told === "aborted" ? undefined : deed?.ended;
    return deed ? [{ txn, position, began: deed.began, ended: ended ?? Number.POSITIVE_INFINITY }] : [];
  });
  const byEnd = [...known].sort((left, right) => left.ended - right.ended);
  let highest: Position = 0;
  let next = 0;
  return [...known]
    .sort((left, right) => left.began - right.began)
    .flatMap(({ txn, position, began }) => {
      for (; (byEnd[next]?.ended ?? Number.POSITIVE_INFINITY) < began; next += 1) {
        highest = Math.max(highest, byEnd[next]?.position ?? 0);
      }
      return position > highest
        ? []
        : [`${txn} has position ${position}, but a transaction at ${highest} had ended before it began`];
    });
}

/** The last change of a key is what it holds. */
function outOfOrder({ node, changes }: ReportedChanges, cluster: SimulatedCluster): string[] {
  const last = new Map<string, string | undefined>();
  for (const { txn, writes } of changes) for (const { key, value } of writes) last.set(key, value && txn);
  const { storage } = cluster.actor(node);
  return [...last].flatMap(([key, txn]) => {
    const version = storage?.get(key)?.version;
    return version === txn
      ? []
      : [`${key} was changed last by ${txn ?? "a deletion"}, but holds what ${version} wrote`];
  });
}

function misheard({ begin, changes }: ReportedChanges, { address, heard, gaps, since }: SimulatedFollower): string[] {
  const isKnown = ({ position }: Change) => position > begin;
  const isMeant = ({ position }: Change) =>
    position <= since && !gaps.some(({ after, upTo }) => position > after && position <= upTo);
  const visible = changes.flatMap((change) => {
    const writes = change.writes.filter(({ key }) => !isOwnKey(key));
    return writes.length > 0 ? [{ ...change, writes }] : [];
  });
  // POS9. Storage that has left may have reported a commit before its coordinator had to move it.
  const wasMoved = ({ txn, position }: Change) =>
    changes.some((kept) => kept.txn === txn && kept.position - position >= LEAST_MOVE);
  const counted = heard.filter((change) => isKnown(change) && !wasMoved(change));
  const [wanted, found] = [visible.filter(isKnown).filter(isMeant), counted].map(textOf);
  return wanted === found ? [] : [`${address} received ${found} instead of ${wanted}`];
}

function textOf(changes: readonly Change[]): string {
  const texts = changes.map(({ position, txn, writes }) => {
    return `${position} ${txn} ${writes.map(({ key, value }) => `${key}=${value ?? "none"}`).join(" ")}`;
  });
  return texts.join("; ") || "nothing";
}
