/** Checks strict serializability of a run with a known version order: dependencies and real time have no cycle (Adya). */

import { keyReadBy } from "../../../../actors/data/operations.js";
import type { Key, Millis, TxnId } from "../../../../actors/transaction.js";
import type { History, Reading, Transaction } from "../history.js";
import type { Evidence } from "./evidence.js";

/** A committed transaction or a linearizable reading, with whose writes it found. */
export type Act = {
  name: string;
  deed: Transaction | Reading;
  found: ReadonlyMap<Key, TxnId>;
  changed: readonly Key[];
  began: number;
  ended: number | undefined;
};

/** All that committed, in one order that explains everything; or why there is none. */
export function serialOrder(history: History, evidence: Evidence, ordersExpiry = true): Act[] | { cycle: string } {
  const acts = actsOf(history, evidence);
  const after = successors(acts, evidence);
  const pairs = ordersExpiry ? aroundExpiries(acts, evidence) : [];
  for (const [earlier, later] of pairs) after.get(earlier)?.add(later);
  const before = new Map(acts.map((act) => [act, 0]));
  for (const next of after.values()) for (const act of next) before.set(act, (before.get(act) ?? 0) + 1);
  const ready = acts.filter((act) => before.get(act) === 0);
  const order: Act[] = [];
  for (let act = ready.shift(); act; act = ready.shift()) {
    order.push(act);
    for (const next of after.get(act) ?? []) {
      const left = (before.get(next) ?? 0) - 1;
      before.set(next, left);
      if (left === 0) ready.push(next);
    }
  }
  if (order.length === acts.length) return order;
  return { cycle: cycleAmong(new Set(acts.filter((act) => !order.includes(act))), after) };
}

function actsOf(history: History, evidence: Evidence): Act[] {
  const acts: Act[] = [];
  for (const deed of history.transactions.values()) {
    const found = evidence.found(deed.txn);
    if (!found || !evidence.committed(deed.txn)) continue;
    const changed = evidence.changed(deed.txn);
    acts.push({ name: deed.txn, deed, found, changed, began: deed.began, ended: deed.ended });
  }
  for (const [index, deed] of history.readings.entries()) {
    const found = evidence.read(deed);
    if (deed.consistency !== "linearizable" || !found) continue;
    acts.push({ name: `read ${index + 1}`, deed, found, changed: [], began: deed.began, ended: deed.ended });
  }
  return acts;
}

/** The edges of the graph: which transaction must come later, because of writes, reads and real time. */
function successors(acts: readonly Act[], evidence: Evidence): Map<Act, Set<Act>> {
  const byName = new Map(acts.map((act) => [act.name, act]));
  const overwriters = overwritersOf(acts);
  const after = new Map(acts.map((act) => [act, new Set<Act>()]));
  const add = (earlier: Act | undefined, later: Act) => earlier && earlier !== later && after.get(earlier)?.add(later);
  for (const act of acts) {
    for (const [key, writer] of act.found) {
      add(byName.get(writer), act);
      const isExpired =
        act.deed.kind === "reading" && (act.deed.date ?? 0) >= (expiryOf(writer, key, evidence) ?? Infinity);
      for (const next of replacersOf(key, writer, isExpired, overwriters)) add(act, next);
    }
    for (const later of acts) if ((act.ended ?? Number.POSITIVE_INFINITY) < later.began) add(act, later);
  }
  return after;
}

/** EXP1. A read that has found a value expired can come before or after its removal, but must come before the next write. */
function replacersOf(key: Key, writer: TxnId, isExpired: boolean, overwriters: ReadonlyMap<string, Act[]>): Act[] {
  const next = overwriters.get(`${key}@${writer}`) ?? [];
  const isRemoval = ({ deed }: Act): boolean => deed.kind === "transaction" && deed.operations[0]?.op === "expire";
  return next.flatMap((act) => (isExpired && isRemoval(act) ? (overwriters.get(`${key}@${act.name}`) ?? []) : [act]));
}

function expiryOf(writer: TxnId, key: Key, evidence: Evidence): Millis | undefined {
  return evidence.writesOf(writer).find((write) => write.key === key)?.expiresAt;
}

/** An expiry acts like a write: whatever rests on the value comes before whatever has found it expired. */
function aroundExpiries(acts: readonly Act[], evidence: Evidence): [Act, Act][] {
  const sides = new Map<string, { before: Act[]; after: Act[] }>();
  for (const act of acts) {
    for (const key of readBy(act)) {
      const writer = act.found.get(key) ?? "";
      const expiresAt = expiryOf(writer, key, evidence);
      if (expiresAt === undefined) continue;
      const side = sides.getOrInsertComputed(`${key}@${writer}`, () => ({ before: [], after: [] }));
      side[(act.deed.date ?? 0) < expiresAt ? "before" : "after"].push(act);
    }
  }
  return [...sides.values()].flatMap(({ before, after }) =>
    before.flatMap((earlier) => after.map((later): [Act, Act] => [earlier, later])),
  );
}

/** The keys whose values decide what an act returns or writes. */
function readBy({ deed, found }: Act): Key[] {
  if (deed.kind === "reading") return [...found.keys()];
  const checked = deed.checks.flatMap((check) => ("key" in check ? [check.key] : []));
  return [
    ...checked,
    ...deed.operations.flatMap((operation) => (keyReadBy(operation) === operation.key ? [operation.key] : [])),
  ];
}

/** The next writers of a key, by the key and its writer. */
function overwritersOf(acts: readonly Act[]): Map<string, Act[]> {
  const found = new Map<string, Act[]>();
  for (const act of acts) {
    for (const key of act.changed) {
      found.getOrInsert(`${key}@${act.found.get(key)}`, []).push(act);
    }
  }
  return found;
}

/** Finds a cycle: each of these lies on one or behind one, so any edges lead to a transaction that comes twice. */
function cycleAmong(left: ReadonlySet<Act>, after: ReadonlyMap<Act, ReadonlySet<Act>>): string {
  const before = new Map<Act, Act>();
  for (const act of left) for (const next of after.get(act) ?? []) if (left.has(next)) before.set(next, act);
  const path: Act[] = [];
  const [first] = left;
  let act = first;
  while (act && !path.includes(act)) {
    path.unshift(act);
    act = before.get(act);
  }
  const end = act ? path.indexOf(act) : 0;
  return [...path.slice(0, end + 1), path[0]].map((on) => on?.name).join(" < ");
}
