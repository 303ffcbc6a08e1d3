/** Keeps the list of the latest transactions up to date while its view is open. */

import { useEffect, useState } from "preact/hooks";
import type { TraceEvent, TraceSummary } from "../../../runtime/api/cluster/tracing.js";
import { ask, type Refusal } from "./ask.js";

/** The filter of the list, as the cluster takes it: parts of ids, keys, reasons and more. */
export type Filter = Record<string, string>;

export type TransactionList = {
  /** Newest first. Undefined before the first answer. */
  list: readonly TraceSummary[] | undefined;
  /** Share of all transactions that the cluster reports, from 0 to 1. */
  share: number;
  problem: Refusal | undefined;
};

const KEPT = 5000;
/** Asked for when there is news: the newest ones, and now and then all, of which some may have ended meanwhile. */
const LATEST = 300;
const ALL_EVERY_MS = 15_000;
const PAUSE_MS = 700;
const AGAIN_MS = 3000;

/** Polls the list while the view that calls this is open. */
export function useTransactions(filter: Filter): TransactionList {
  const [seen, see] = useState<TransactionList>({ list: undefined, share: 1, problem: undefined });
  const about = JSON.stringify(filter);
  useEffect(() => {
    see((before) => ({ ...before, list: undefined }));
    const follower = new Follower(JSON.parse(about) as Filter, (change) => see((before) => ({ ...before, ...change })));
    return () => follower.close();
  }, [about]);
  return seen;
}

class Follower {
  readonly #filter: Filter;
  readonly #tell: (change: Partial<TransactionList>) => void;
  #events: EventSource;
  #list: readonly TraceSummary[] = [];
  #allAt = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** Whether an event has arrived since the last request was sent. */
  #isStale = false;
  #closed = false;

  constructor(filter: Filter, tell: (change: Partial<TransactionList>) => void) {
    this.#filter = filter;
    this.#tell = tell;
    this.#events = this.#listen();
    void this.#look();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#events.close();
  }

  #listen(): EventSource {
    const events = new EventSource("v1/live");
    events.onmessage = ({ data }) => this.#hear(JSON.parse(data as string) as TraceEvent[]);
    // Events from before the connection opened are missing, so the whole list is asked for.
    events.onopen = () => {
      this.#allAt = 0;
      this.#soon();
    };
    // Browsers try again after a lost connection, but not after a refusal, and a server that is being started refuses.
    events.onerror = () => {
      if (events.readyState !== EventSource.CLOSED) return;
      // A dashboard that is mounted on `connect()` has no live events, so each refusal also refreshes the list.
      this.#soon();
      setTimeout(() => this.#listenAgain(), AGAIN_MS);
    };
    return events;
  }

  #listenAgain(): void {
    if (!this.#closed) this.#events = this.#listen();
  }

  #hear(events: readonly TraceEvent[]): void {
    for (const event of events) if (event.kind === "share") this.#tell({ share: event.share });
    this.#soon();
  }

  #soon(): void {
    this.#isStale = true;
    this.#timer ??= setTimeout(() => void this.#look(), PAUSE_MS);
  }

  async #look(): Promise<void> {
    this.#isStale = false;
    const all = Date.now() - this.#allAt > ALL_EVERY_MS;
    try {
      // A search by id also finds an internal transaction.
      const internal = this.#filter.internal || String(Boolean(this.#filter.id));
      const query = { ...this.#filter, internal, limit: String(all ? KEPT : LATEST) };
      const { traces } = await ask<{ traces: TraceSummary[] }>("v1/traces", query);
      if (all) this.#allAt = Date.now();
      this.#list = all ? traces : merged(traces, this.#list);
      if (!this.#closed) this.#tell({ list: this.#list, problem: undefined });
    } catch (error) {
      if (!this.#closed) this.#tell({ problem: error as Refusal });
    } finally {
      clearTimeout(this.#timer);
      this.#timer = undefined;
      if (this.#isStale && !this.#closed) this.#soon();
    }
  }
}

/** The newest as they are now, then the others as they were. */
export function merged(newest: readonly TraceSummary[], before: readonly TraceSummary[]): TraceSummary[] {
  const known = new Set(newest.map(({ txn }) => txn));
  return [...newest, ...before.filter(({ txn }) => !known.has(txn))].slice(0, KEPT);
}
