/** Finishes and claims jobs. A worker does both in the same turn of the event loop, and then they share one commit. */

import { setTimeout as sleep } from "node:timers/promises";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { type Deferred, deferred } from "../../async/deferred.js";
import type { Completions, JobShortcuts } from "../../participants/database/jobs/job-tables.js";
import type { Ending } from "../job-store.js";
import { type Claimed, claiming, claimOf, isDue, isLimited, type LeaseRequest, wantedBy } from "./claims.js";
import { finishing, leaseOf } from "./endings.js";
import type { JobDatabase } from "./job-database.js";

/** The results of one commit, unless a single result is larger. */
const RESULT_BYTES = 2 ** 20;
const MAX_ENDINGS = 1000;
/** The backoff while a transaction of the application has locked a job's row. */
const LOCKED_BACKOFF: Backoff = { firstMs: 10, maxMs: 500 };

type Results = Map<Ending, boolean>;
type Exchanged = { results: Results; claim: Claimed | undefined };
/** Endings that a claim of their queue can take along. */
type Waiting = { endings: readonly Ending[]; written: Deferred<Results> };

export class Exchange {
  readonly #database: JobDatabase;
  readonly #waiting = new Set<Waiting>();
  /** The `backlogSince` of each queue that has a backlog. */
  readonly #backlogs = new Map<string, number>();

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
        for (const entry of await this.#database.transaction((sql) => finishing(sql, batch))) results.set(...entry);
      }
    }
  }

  async claim(request: LeaseRequest): Promise<Claimed> {
    const { queue } = request;
    const { backlogSince, ...claim } = await this.#claim({ ...request, backlogSince: this.#backlogs.get(queue) });
    if (backlogSince === undefined) this.#backlogs.delete(queue);
    else this.#backlogs.set(queue, backlogSince);
    return claim;
  }

  async #claim(request: LeaseRequest): Promise<Claimed> {
    const waiting = [...this.#waiting].find(({ endings }) => endings[0]?.job.queue === request.queue);
    if (waiting) this.#waiting.delete(waiting);
    const exchanging = this.#exchange(waiting?.endings ?? [], request);
    if (waiting) exchanging.then(({ results }) => waiting.written.resolve(results), waiting.written.reject);
    const { claim } = await exchanging;
    return (
      claim ?? this.#database.transaction((sql, { adapter }) => claiming(sql, request, true, adapter.jobs.shortcuts))
    );
  }

  #write(endings: readonly Ending[]): Promise<Results> {
    const waiting = { endings, written: deferred<Results>() };
    this.#waiting.add(waiting);
    setImmediate(() => {
      if (!this.#waiting.delete(waiting)) return;
      this.#exchange(endings).then(({ results }) => waiting.written.resolve(results), waiting.written.reject);
    });
    return waiting.written.promise;
  }

  /** Endings without a result are left to `finish`. Without a claim in the answer, the queue has pending rows to settle first. */
  async #exchange(endings: readonly Ending[], request?: LeaseRequest): Promise<Exchanged> {
    const done = completionsAmong(endings);
    const isShort = request ? !isLimited(request) : done.length > 0;
    const answer =
      isShort && (await this.#database.use(({ adapter }) => viaShortcut(adapter.jobs.shortcuts, done, request)));
    if (answer) return answer;
    return this.#database.transaction(function* (sql, { adapter }) {
      const results = yield* finishing(sql, endings);
      return { results, claim: request && (yield* claiming(sql, request, false, adapter.jobs.shortcuts)) };
    });
  }
}

type Done = Ending & { kind: "done"; result: string | undefined };

/** The endings that the shortcut can write. */
function completionsAmong(endings: readonly Ending[]): Done[] {
  const keepMs = endings[0]?.keepMs;
  const leases = new Set<string>();
  return endings.filter((ending): ending is Done => {
    const isFirst = leases.size < leases.add(ending.job.lease).size;
    return isFirst && ending.kind === "done" && ending.keepMs === keepMs && !(ending.result instanceof Uint8Array);
  });
}

async function viaShortcut(
  shortcuts: JobShortcuts | undefined,
  done: readonly Done[],
  request: LeaseRequest | undefined,
): Promise<Exchanged | undefined> {
  if (!shortcuts) return undefined;
  // The answer names only the rows, so two leases of one row must not go together.
  const byNumber = new Map(done.map((ending) => [leaseOf(ending.job).number, ending]));
  const jobs = [...byNumber.values()].map(({ job, result }) => ({ ...leaseOf(job), result }));
  const completions: Completions | undefined = done[0] && { jobs, keepMs: done[0].keepMs };
  const wanted = request && wantedBy(request);
  const answer = await shortcuts.exchange(completions, wanted);
  if (!answer) return undefined;
  const results: Results = new Map();
  for (const [number, ending] of byNumber) if (answer.completed.has(number)) results.set(ending, true);
  return {
    results,
    claim: wanted && !isDue(answer.pendingMs) ? { ...claimOf(wanted, answer), hasPromoted: false } : undefined,
  };
}

function batchesOf(endings: readonly Ending[]): Ending[][] {
  const batches: Ending[][] = [];
  let room = 0;
  for (const ending of endings) {
    // A failure writes all errors of its job again.
    const size =
      ending.kind === "done"
        ? (ending.result?.length ?? 0)
        : ending.kind === "failed"
          ? ending.error.length * Math.min(ending.job.attempt, 25)
          : 0;
    const last = batches.at(-1);
    const fits = last !== undefined && size <= room && last.length < MAX_ENDINGS;
    if (fits) last.push(ending);
    else batches.push([ending]);
    room = (fits ? room : RESULT_BYTES) - size;
  }
  return batches;
}
