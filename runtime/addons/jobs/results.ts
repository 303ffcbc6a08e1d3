/** Waits for the results of jobs. One poll for each queue serves all waiting callers, and a job that ends in this process is seen at once. */

import { AyesError, asAyesError } from "../../api/errors.js";
import type { Value } from "../../api/operations.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { type Deferred, deferred } from "../../async/deferred.js";
import { Bell } from "../../async/wake-up.js";
import { isRefusal } from "../../diagnostics/outages.js";
import type { JobRecord, JobStore } from "./job-store.js";
import { chunksOf } from "./key-requests.js";
import { errorOfJob, errorOfResult, isUnstorable, resultIn } from "./outcomes.js";
import { nameOf } from "./reports.js";

const POLL_BACKOFF: Backoff = { firstMs: 5, maxMs: 250 };
const IDS_PER_POLL = 100;

type Waiter = Deferred<JobRecord | undefined> & { id: string };
/** `polls` counts those since the last new caller. `failure` is why the latest poll has failed. */
type Watched = { waiters: Set<Waiter>; bell: Bell; polls: number; failure?: AyesError | undefined };

export class Results {
  readonly #store: JobStore;
  readonly #queues = new Map<string, Watched>();

  constructor(store: JobStore) {
    this.#store = store;
  }

  /** `signal` ends the wait early, for a server whose client has left. */
  async wait(queue: string, id: string, deadlineMs: number, signal?: AbortSignal): Promise<Value | undefined> {
    const waiter: Waiter = { ...deferred<JobRecord | undefined>(), id };
    const leave = (): void => waiter.reject(new AyesError("closed", "the caller has stopped waiting for the result"));
    if (signal?.aborted) leave();
    signal?.addEventListener("abort", leave);
    const known = this.#queues.get(queue);
    const watched = known ?? { waiters: new Set(), bell: new Bell(), polls: 0 };
    watched.waiters.add(waiter);
    watched.polls = 0;
    if (known) known.bell.ring();
    else void this.#poll(queue, watched);
    const job = await within(deadlineMs, waiter.promise).finally(() => {
      watched.waiters.delete(waiter);
      if (watched.waiters.size === 0) watched.bell.ring();
    });
    const name = nameOf({ queue, id });
    if (job !== TIMED_OUT) return resultOf(name, job);
    const next = "the job is not cancelled. Wait again, or check that a worker runs for this queue";
    throw watched.failure ?? new AyesError("timeout", `${name} did not finish within ${deadlineMs} ms`, { next });
  }

  noteEnded(queue: string): void {
    this.#queues.get(queue)?.bell.ring();
  }

  close(): void {
    for (const { waiters } of this.#queues.values()) for (const { reject } of waiters) reject(new AyesError("closed"));
  }

  async #poll(queue: string, watched: Watched): Promise<void> {
    this.#queues.set(queue, watched);
    while (watched.waiters.size > 0) {
      for (const waiters of chunksOf([...watched.waiters], IDS_PER_POLL)) await this.#check(queue, watched, waiters);
      watched.polls += 1;
      await watched.bell.wait(backoffMs(POLL_BACKOFF, watched.polls));
    }
    this.#queues.delete(queue);
  }

  /** An outage fails a caller only at its deadline. */
  async #check(queue: string, watched: Watched, waiters: readonly Waiter[]): Promise<void> {
    try {
      const jobs = await this.#store.reader.get(
        queue,
        waiters.map(({ id }) => id),
      );
      watched.failure = undefined;
      for (const [index, { resolve }] of waiters.entries()) {
        const job = jobs[index];
        if (job?.state !== "waiting" && job?.state !== "running") resolve(job);
      }
    } catch (thrown) {
      const error = asAyesError(thrown);
      watched.failure = error;
      if (isRefusal(error) || error.code === "closed") for (const { reject } of waiters) reject(error);
    }
  }
}

function resultOf(name: string, job: JobRecord | undefined): Value | undefined {
  if (!job) {
    const next = "check the id, and that the transaction which sent the job has committed";
    throw new AyesError("not-found", `there is no ${name}, or it has finished and its keepMs has passed`, { next });
  }
  if (job.state !== "done") throw errorOfJob(job, job.errors.at(-1)?.error);
  if (isUnstorable(job.result)) throw errorOfResult(job, job.result);
  return resultIn(job.result).result;
}
