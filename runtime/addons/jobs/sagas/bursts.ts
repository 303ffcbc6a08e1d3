/** Lets the calls that change single jobs share commits or wait for their turn, so that a burst of them does not use up their deadlines. */

import { AyesError } from "../../../api/errors.js";
import { Semaphore } from "../../../async/semaphore.js";
import type { JobStore, KeyAccess, Located } from "../job-store.js";
import type { JobSummary } from "../selection/summary.js";
import { belongsToSaga, readHeads } from "./layout.js";

/** Together they stay below 10, the default size of most connection pools. The commits of other engines share their connection. */
const CONCURRENCY = { batches: 2, inTables: 6, inKeys: 64 };
const BATCH_SIZE = 250;

type Parts = { keys: KeyAccess; store: JobStore };
/** By id: whether the batch has cancelled the job, or why it does not know. An id that is missing needs a commit of its own. */
type Results = Map<string, boolean | { error: unknown }>;
type Batch = { ids: Set<string>; results: Promise<Results> };

export class Bursts {
  readonly #parts: Parts;
  readonly #batches = new Semaphore(CONCURRENCY.batches);
  readonly #turns: Semaphore;
  /** The batches that still accept ids, by queue and `keepMs`. */
  readonly #open = new Map<string, Batch>();
  /** The latest call that has found the engine unavailable, unless a call has succeeded since. */
  #outage: { error: AyesError; at: number } | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#turns = new Semaphore(parts.store.usesTables ? CONCURRENCY.inTables : CONCURRENCY.inKeys);
  }

  inTurn<T>(call: () => Promise<T>): Promise<T> {
    return this.#waitFor(this.#turns, call);
  }

  /** Resolves with undefined if the job needs a commit of its own. A call that arrives alone costs no request here. */
  async cancel(queue: string, id: string, keepMs: number): Promise<boolean | undefined> {
    const name = `${queue} ${keepMs}`;
    const open = this.#open.get(name);
    const batch = open && open.ids.size < BATCH_SIZE ? open : this.#begin(name, queue, keepMs);
    const isRepeated = batch.ids.has(id);
    batch.ids.add(id);
    const result = (await batch.results).get(id);
    if (typeof result === "object") throw result.error;
    return isRepeated && result ? false : result;
  }

  #begin(name: string, queue: string, keepMs: number): Batch {
    const ids = new Set<string>();
    const close = (): void => void (this.#open.get(name)?.ids === ids && this.#open.delete(name));
    const run = async (): Promise<Results> => {
      close();
      return ids.size > 1 ? this.#cancelPlain(queue, [...ids], keepMs) : new Map();
    };
    const results = Promise.resolve().then(() => this.#waitFor(this.#batches, run).finally(close));
    this.#open.set(name, { ids, results });
    return { ids, results };
  }

  /** During an outage, the calls that are waiting fail with the first one, instead of using up their deadlines one after the other. */
  #waitFor<T>(semaphore: Semaphore, call: () => Promise<T>): Promise<T> {
    const askedAt = performance.now();
    return semaphore.run(async () => {
      if (this.#outage && this.#outage.at > askedAt) throw this.#outage.error;
      try {
        const result = await call();
        this.#outage = undefined;
        return result;
      } catch (error) {
        if (error instanceof AyesError && error.kind === "unavailable") this.#outage = { error, at: performance.now() };
        throw error;
      }
    });
  }

  /** A job that has no saga and is not running cannot begin a saga, so the bulk change of its store is enough. */
  async #cancelPlain(queue: string, ids: readonly string[], keepMs: number): Promise<Results> {
    const { keys, store } = this.#parts;
    const located = await store.reader.locate(queue, ids);
    const results: Results = new Map(ids.filter((_, index) => isOver(located[index])).map((id) => [id, false]));
    const idle = located.flatMap(({ newest, lease }) => (newest && !lease && isIdle(newest) ? newest : []));
    const heads = await readHeads(keys, idle);
    const plain = idle.filter((_, index) => !heads[index]);
    const onChanged = (changed: readonly string[]): void => {
      for (const id of changed) results.set(id, true);
    };
    for (const jobs of Map.groupBy(plain, ({ state }) => state).values()) {
      const change = { action: "cancel", queue, jobs, keepMs, isUrgent: true, onChanged } as const;
      await store.writer.changeMany(change).catch((error: unknown) => {
        // Another transaction may hold one of the jobs, which must not fail the calls for the others.
        if (error instanceof AyesError && error.kind === "conflict") return;
        for (const { id } of jobs) if (!results.has(id)) results.set(id, { error });
      });
    }
    return results;
  }
}

function isOver({ newest, lease }: Located = {}): boolean {
  return !lease && (!newest || newest.state === "done" || newest.state === "cancelled");
}

function isIdle(job: JobSummary): boolean {
  return (job.state === "waiting" || job.state === "failed") && !job.mayFollowAnother && !belongsToSaga(job);
}
