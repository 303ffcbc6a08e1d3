/** The workers of a program, which give signs of life together. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../api/errors.js";
import type { JobHandler, JobWorker, WorkOptions } from "../api/jobs.js";
import type { Value } from "../api/operations.js";
import type { Store } from "../api/store.js";
import { handled } from "../async/handled-promises.js";
import { Semaphore } from "../async/semaphore.js";
import { Outages } from "../diagnostics/outages.js";
import { warn } from "../diagnostics/warnings.js";
import { HandlerScope } from "./handler-scope.js";
import { Program } from "./heartbeat.js";
import { News } from "./notifications.js";
import { checkWork } from "./validation.js";
import { type Ground, type Shared, Worker } from "./worker.js";

/** How many polls all workers of a process run concurrently. It is below 10, the default size of most connection pools. */
const POLL_CONCURRENCY = 6;
/** The same for the writes that end jobs. Heartbeats and the handlers' own transactions wait for neither limit. */
const COMPLETION_CONCURRENCY = 32;
/** A handler that is still running this long after its `close()` could have resolved is taken to be awaiting it. */
const HANDLER_GRACE_MS = 1000;

export class Jobs {
  readonly #shared: Shared;
  readonly #news: News;
  readonly #workers = new Set<Worker>();
  #isClosed = false;

  constructor(store: Ground) {
    const outages = new Outages((message) => warn("AYES_JOB", message));
    const completions = new Semaphore(COMPLETION_CONCURRENCY);
    this.#shared = {
      store,
      outages,
      program: new Program(store, outages),
      polls: new Semaphore(POLL_CONCURRENCY),
      completing: {
        transact: (operations, options) => completions.run(() => store.transact(operations, options)),
        transaction: (work, options) => completions.run(() => store.transaction(work, options)),
      },
    };
    this.#news = new News(store, outages);
  }

  work(queue: string, handler: JobHandler<Value, Store["transaction"]>, options?: WorkOptions): JobWorker {
    const task = checkWork(queue, handler, options);
    if (this.#isClosed) throw new AyesError("closed");
    const worker = new Worker(this.#shared, task);
    this.#workers.add(worker);
    this.#news.add(worker);
    const close = (): Promise<void> => withoutDeadlock(this.#end(worker), [worker]);
    return { close, [Symbol.asyncDispose]: close };
  }

  /** Closes all workers, and calls `closeStore` when their jobs have ended. Without workers, it calls `closeStore` synchronously. */
  close(closeStore: () => Promise<void>): Promise<void> {
    this.#isClosed = true;
    const workers = [...this.#workers];
    if (workers.length === 0) return closeStore();
    return withoutDeadlock(Promise.all(workers.map((worker) => this.#end(worker))).then(closeStore), workers);
  }

  async #end(worker: Worker): Promise<void> {
    await Promise.all([this.#news.remove(worker), worker.close()]);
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
