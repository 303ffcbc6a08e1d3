/** Writes the endings of leases. They wait for the end of the turn of the event loop, so that the next claim can share their commit. */

import { setTimeout as sleep } from "node:timers/promises";
import { type Backoff, backoffMs } from "../../../async/backoff.js";
import { type Deferred, deferred } from "../../../async/deferred.js";
import { needsNotice } from "../failure-notices.js";
import type { Ending } from "../job-store.js";
import { completing, finishing, mayUnblock } from "./endings.js";
import type { JobDatabase, JobScript } from "./job-database.js";

/** The results of one commit, unless a single result is larger. */
const RESULT_BYTES = 2 ** 20;
const MAX_ENDINGS = 1000;
/** The backoff while a transaction of the application has locked a job's row. */
const LOCKED_BACKOFF: Backoff = { firstMs: 10, maxMs: 500 };

type Results = Map<Ending, boolean>;
/** Endings that a claim of their queue can take along. */
type Waiting = { endings: readonly Ending[]; written: Deferred<Results> };

export class Finisher {
  readonly #database: JobDatabase;
  readonly #waiting = new Set<Waiting>();

  constructor(database: JobDatabase) {
    this.#database = database;
  }

  async finish(endings: readonly Ending[]): Promise<boolean[]> {
    const results: Results = new Map();
    for (const batch of batchesOf(endings)) for (const entry of await this.#write(batch)) results.set(...entry);
    // The other endings have been written, and no connection is held while these wait.
    for (let failures = 1; ; failures += 1) {
      const locked = endings.filter((ending) => !results.has(ending));
      if (locked.length === 0) return endings.map((ending) => results.get(ending) === true);
      if (failures > 1) await sleep(backoffMs(LOCKED_BACKOFF, failures - 1));
      for (const batch of batchesOf(locked)) {
        for (const entry of await this.#database.transaction((_, home) => finishing(home, batch)))
          results.set(...entry);
      }
    }
  }

  /** Whether the waiting endings of a queue may leave rows to settle. */
  mayUnblock(queue: string): boolean {
    return this.#waitingIn(queue)?.endings.some(({ job }) => mayUnblock(job)) === true;
  }

  /** Runs a script in a transaction that first writes the waiting endings of the queue. */
  async commitWith<Result>(queue: string, script: JobScript<Result>): Promise<Result> {
    const waiting = this.#waitingIn(queue);
    if (!waiting) return this.#database.transaction(script);
    this.#waiting.delete(waiting);
    const committing = this.#database.transaction(function* (sql, home) {
      return { results: yield* finishing(home, waiting.endings), result: yield* script(sql, home) };
    });
    committing.then(({ results }) => waiting.written.resolve(results), waiting.written.reject);
    return (await committing).result;
  }

  #waitingIn(queue: string): Waiting | undefined {
    return [...this.#waiting].find(({ endings }) => endings[0]?.job.queue === queue);
  }

  /** Endings without a result are left to `finish`. */
  #write(endings: readonly Ending[]): Promise<Results> {
    const waiting = { endings, written: deferred<Results>() };
    this.#waiting.add(waiting);
    setImmediate(() => {
      if (!this.#waiting.delete(waiting)) return;
      const writing = this.#database.autocommit((_, home) => completing(home, endings));
      Promise.resolve(writing ?? new Map()).then(waiting.written.resolve, waiting.written.reject);
    });
    return waiting.written.promise;
  }
}

function batchesOf(endings: readonly Ending[]): Ending[][] {
  const batches: Ending[][] = [];
  let room = 0;
  for (const ending of endings) {
    const size = sizeOf(ending);
    const last = batches.at(-1);
    const fits = last !== undefined && size <= room && last.length < MAX_ENDINGS;
    if (fits) last.push(ending);
    else batches.push([ending]);
    room = (fits ? room : RESULT_BYTES) - size;
  }
  return batches;
}

/** A failure writes all errors of its job again, and its notice has a copy of the data. */
function sizeOf(ending: Ending): number {
  if (ending.kind !== "failed") return ending.kind === "done" ? Buffer.byteLength(ending.result ?? "") : 0;
  const { attempt, data = "" } = ending.job;
  return Buffer.byteLength(ending.error) * Math.min(attempt, 25) + (needsNotice(ending) ? Buffer.byteLength(data) : 0);
}
