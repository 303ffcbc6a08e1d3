/** Remembers what programs last saw in their stores, for the list of doubts and for metrics. */

import type { StoreReport } from "../../api/cluster/decisions.js";

export type StoreSeen = Omit<StoreReport, "recovered" | "renamed"> & {
  /** Whether no program has told of it for a while: none may have a store of this name any more. */
  isGone: boolean;
  /** Branches that recovery has ended there since the cluster was opened. */
  recovered: { committed: number; aborted: number };
  /** Transactions that replicas have promised, and that this store decides. */
  awaited: number;
};

const NOTHING = { promised: [], recovered: { committed: 0, aborted: 0 }, isGone: true };

const LANE = "store ";
/** A store is gone after so long without a new report. What was promised there to others is not shown any more. */
const GONE_MS = 60_000;

/** The name of a store among those of nodes: in traces, and in the list of doubts. */
export function laneOf(store: string): string {
  return LANE + store;
}

export function isStoreLane(name: string): boolean {
  return name.startsWith(LANE);
}

/** The transactions that replicas have prepared, and that wait for a deciding database. */
type Claims = { readonly open: readonly { store: string }[] };

export class StoreReports {
  readonly #seen = new Map<string, Omit<StoreSeen, "isGone" | "awaited"> & { at: number }>();
  readonly #claims: Claims;

  constructor(claims: Claims = { open: [] }) {
    this.#claims = claims;
  }

  take(reports: readonly StoreReport[]): void {
    for (const { recovered, renamed = [], ...report } of reports) {
      for (const { txn, store } of renamed) this.forget(txn, store);
      const { committed = 0, aborted = 0 } = this.#seen.get(report.store)?.recovered ?? {};
      const sum = { committed: committed + recovered.committed, aborted: aborted + recovered.aborted };
      this.#seen.set(report.store, { ...report, recovered: sum, at: performance.now() });
    }
  }

  /** Forgets what a transaction had promised in a store that has another name, or is gone. */
  forget(txn: string, store: string): void {
    const seen = this.#seen.get(store);
    if (seen) this.#seen.set(store, { ...seen, promised: seen.promised.filter((branch) => branch.txn !== txn) });
  }

  /** Each store as it was last seen: what a dead program has left there stays, until another one has looked. */
  get all(): StoreSeen[] {
    const names = this.#claims.open.map(({ store }) => store);
    const known = [...this.#seen.values()].map(({ at, strange, ...seen }) => {
      const isGone = performance.now() - at >= GONE_MS;
      const awaited = names.filter((name) => name === seen.store).length;
      return { ...seen, isGone, awaited, ...(strange && !isGone && { strange }) };
    });
    // After a restart nobody has told of the store yet.
    const unseen = [...new Set(names)].filter((name) => !this.#seen.has(name));
    const awaiting = unseen.map((store) => ({
      ...NOTHING,
      store,
      awaited: names.filter((name) => name === store).length,
    }));
    return [...known, ...awaiting];
  }
}
