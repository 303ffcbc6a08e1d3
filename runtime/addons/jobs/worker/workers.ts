/** The workers of one store, and their graceful shutdown. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../../../api/errors.js";
import type { CloseOptions, JobWorker } from "../../../api/jobs.js";
import type { Drained } from "../../../api/queues.js";
import { TIMED_OUT, within } from "../../../async/deadline.js";
import { handedOut, handled } from "../../../async/handled-promises.js";
import { outsideScope } from "../../../async/nesting.js";
import { Semaphore } from "../../../async/semaphore.js";
import { withCheckedCalls } from "../../../validation/call-forms.js";
import { DEFAULT_POLICY } from "../policy.js";
import { checkClose, type Task } from "../validation.js";
import { HandlerScope } from "./handler-scope.js";
import { Leases } from "./leases.js";
import { type Shared, Worker } from "./worker.js";

/** How many polls all workers of a store run concurrently. It is below 10, the default size of most connection pools. */
const POLL_CONCURRENCY = 6;
/** The same for the writes that end jobs. Heartbeats and the handlers' own transactions wait for neither limit. */
const WRITE_CONCURRENCY = 32;
/** A handler that is still running this long after its `close()` could have resolved is taken to be awaiting it. */
const HANDLER_GRACE_MS = 1000;
/** How long after its deadline `close` still waits for the database, whose connections the abandoned handlers may hold. */
const HAND_BACK_MS = 5000;

export class Workers {
  readonly #shared: Shared;
  readonly #workers = new Set<Worker>();
  #isClosed = false;
  /** Whether the store has ever had a worker. */
  hasStarted = false;

  constructor(parts: Omit<Shared, "leases" | "polls" | "writes">) {
    this.#shared = {
      ...parts,
      leases: new Leases(parts.store, parts.reports.outages),
      polls: new Semaphore(POLL_CONCURRENCY),
      writes: new Semaphore(WRITE_CONCURRENCY),
    };
    parts.sagas.teardowns.hasWorkers = () => this.#workers.size > 0;
  }

  work(task: Task): JobWorker {
    const worker = this.#start(task, false);
    const close = async (options?: CloseOptions): Promise<void> => {
      const deadlineMs = checkClose(options);
      return this.#wait(this.#end(worker, deadlineMs), [worker], deadlineMs);
    };
    const calls = {
      close: (options?: CloseOptions) => handedOut(close(options)),
      health: () => worker.health(),
      [Symbol.asyncDispose]: close,
    };
    return Object.assign(worker.events.emitter, withCheckedCalls("worker", calls));
  }

  async drain(task: Task): Promise<Drained> {
    const worker = this.#start(task, true);
    try {
      return await worker.drained;
    } finally {
      await this.#end(worker);
    }
  }

  /** The `keepMs` of a worker of this queue, if the store has one. */
  keepMsOf(queue: string): number {
    for (const { task } of this.#workers) if (task.queue === queue) return task.policy.keepMs;
    return DEFAULT_POLICY.keepMs;
  }

  /** Closes all workers, and calls `closeStore` when their jobs have ended. Without workers, it calls `closeStore` synchronously. */
  close(deadlineMs: number | undefined, closeStore: () => Promise<void>): Promise<void> {
    this.#isClosed = true;
    const workers = [...this.#workers];
    if (workers.length === 0) return closeStore();
    const ended = Promise.all(workers.map((worker) => this.#end(worker, deadlineMs)));
    return this.#wait(ended.then(closeStore), workers, deadlineMs);
  }

  /** If the wait ends early, closing continues in the background, so the jobs are still handed back when the database responds. */
  async #wait(closed: Promise<void>, workers: readonly Worker[], deadlineMs: number | undefined): Promise<void> {
    const waiting = withoutDeadlock(closed, workers);
    if (deadlineMs === undefined) return waiting;
    if ((await within(deadlineMs + HAND_BACK_MS, waiting)) !== TIMED_OUT) return;
    for (const { task, unrecorded } of workers) {
      if (unrecorded > 0) this.#shared.reports.notHandedBack(task.queue, unrecorded, HAND_BACK_MS);
    }
  }

  #start(task: Task, isDraining: boolean): Worker {
    if (this.#isClosed) throw new AyesError("closed");
    const worker = outsideScope(() => new Worker(this.#shared, task, isDraining));
    this.#workers.add(worker);
    outsideScope(() => this.#shared.sagas.teardowns.startScanning());
    this.hasStarted = true;
    return worker;
  }

  async #end(worker: Worker, deadlineMs?: number): Promise<void> {
    await worker.close(deadlineMs);
    this.#workers.delete(worker);
  }
}

/**
 * Returns `closed`, unless a handler is the caller. A handler that awaits it would wait for itself, so it is released when only
 * handlers that have called `close()` are left. Closing then continues in the background. The grace period is for a handler that
 * does not await the promise but passes it on, as in `close().then(() => pool.end())`: there it must resolve after the job's end.
 */
function withoutDeadlock(closed: Promise<void>, workers: readonly Worker[]): Promise<void> {
  if (!HandlerScope.noteClose()) return closed;
  const released = Promise.all(workers.map((worker) => worker.othersEnded())).then(() =>
    sleep(HANDLER_GRACE_MS, undefined, { ref: false }),
  );
  return Promise.race([handled(closed), released]);
}
