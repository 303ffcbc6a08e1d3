/** The workers of one process. Their handler does what the data of a job says, and records each step. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Job, JobWorker, WorkOptions } from "../../../runtime/client.js";
import type { Call, Ending, Send } from "../model/history.js";
import { BACKOFF_MS, FAILURES, LEASE_MS, policyOf, REPORTING_MS, SHARED } from "../model/queues.js";
import { type Application, type Data, dataOf, optionsOf } from "./application.js";

/** A job fails or snoozes only for this long after its send, so that it can succeed later. */
const YOUNG_MS = 1500;
const SNOOZE_MS = 600;
const DRAIN_INTERVAL_MS = 500;
const PAUSE_INTERVAL_MS = 3000;
const PAUSE_MS = 500;
const HEALTH_INTERVAL_MS = 2000;
export const CLOSE_DEADLINE_MS = 100;

export class Workers {
  readonly #application: Application;
  readonly #workers = new Map<string, JobWorker>();
  #count = 0;
  #isClosed = false;

  constructor(application: Application) {
    this.#application = application;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  start(queue: string): void {
    this.#workers.set(queue, this.#application.store.queue<Data>(queue).work(...this.#argumentsFor(queue)));
  }

  async restart(queue: string): Promise<undefined> {
    const worker = this.#workers.get(queue);
    if (!worker) return;
    this.#workers.delete(queue);
    await worker.close({ deadlineMs: CLOSE_DEADLINE_MS });
    if (!this.#isClosed) this.start(queue);
  }

  async keepDraining(queue: string): Promise<void> {
    const { store, history } = this.#application;
    while (!this.#isClosed) {
      const draining = store.queue<Data>(queue).drain(...this.#argumentsFor(queue));
      await draining.catch((error) => history.record({ type: "logged", text: `drain: ${error}` }));
      await sleep(DRAIN_INTERVAL_MS);
    }
  }

  /** It begins with `resume`, because an earlier process may have died during a pause. */
  async keepPausing(name: string, intervalMs = PAUSE_INTERVAL_MS, pauseMs = PAUSE_MS): Promise<void> {
    const { store, history } = this.#application;
    const queue = store.queue(name);
    const succeeds = (call: Promise<void>): Promise<boolean> =>
      call.then(
        () => true,
        () => false,
      );
    // A `resume` that has failed can still take effect during any later pause.
    for (let isCertain = true; !this.#isClosed;) {
      if (!(await succeeds(queue.resume()))) isCertain = false;
      await sleep(intervalMs);
      const [isPaused, from] = [await succeeds(queue.pause()), Date.now()];
      await sleep(pauseMs);
      if (isPaused && isCertain) history.record({ type: "paused", queue: name, from });
    }
  }

  /** Like a readiness probe, it overlooks a single failure. A checked worker polls, which would hide lost wake-ups in other queues. */
  async keepCheckingHealth(queue: string): Promise<void> {
    for (let failures = 0; !this.#isClosed; await sleep(HEALTH_INTERVAL_MS)) {
      const why = this.#workers.get(queue)?.health().why;
      failures = why ? failures + 1 : 0;
      if (why && failures > 1) this.#application.history.record({ type: "unhealthy", why });
    }
  }

  /** Starts no further worker or drain. Closing the store ends those that are running. */
  close(): void {
    this.#isClosed = true;
  }

  #newName(prefix: string): string {
    this.#count += 1;
    return `${prefix}-${process.pid}-${this.#count}`;
  }

  #argumentsFor(queue: string): [(job: Job<Data>) => Promise<string>, WorkOptions] {
    const worker = this.#newName(queue);
    return [
      (job) => this.#handle(job, queue, worker),
      { ...policyOf(queue), leaseMs: LEASE_MS, backoffMs: BACKOFF_MS, onFailure: FAILURES },
    ];
  }

  /** The handler ignores its signal, so that only the fencing of Ayes keeps a late attempt from committing. */
  async #handle(job: Job<Data>, queue: string, worker: string): Promise<string> {
    const { history } = this.#application;
    const { id, attempt, data, signal } = job;
    const run = this.#newName("run");
    history.record({ type: "started", run, worker, queue, id, token: data.token, attempt });
    const onAbort = (): void => history.record({ type: "signalled", run, code: Object(signal.reason).code });
    if (signal.aborted) onAbort();
    else signal.addEventListener("abort", onAbort);
    const ending = endingOf(job);
    if (data.workMs === REPORTING_MS) void job.progress(run);
    if (data.workMs > 0) await sleep(data.workMs);
    if (isSuccessor(job, queue)) await sleep(LEASE_MS);
    const cancelling = data.cancelled && this.#cancel(queue, id);
    if (data.cancelled === "before") await cancelling;
    history.record({ type: "ended", run, ending });
    if (ending === "throw") throw new Error(run);
    if (ending === "fail") job.fail(run);
    if (ending === "snooze") job.retryAfter(SNOOZE_MS);
    if (ending === "commit") await this.#commit(job, run);
    return run;
  }

  #cancel(queue: string, id: string): Promise<void> {
    const call: Call = { name: this.#newName("call"), operation: "cancel", requests: [{ kind: "cancel", queue, id }] };
    return this.#application.record(call, () => this.#application.store.queue(queue).cancel(id));
  }

  #commit(job: Job<Data>, run: string): Promise<void> {
    const next: Send = {
      kind: "send",
      queue: "quick",
      token: `after-${run}`,
      behavior: "return",
      workMs: 0,
      group: `receipts-${job.data.token.at(-1)}`,
    };
    const call: Call = { name: run, operation: "job.transaction", requests: [next], hasWitness: true };
    return this.#application.record(call, async () => {
      await job.transaction(async (t) => {
        await this.#application.witness(t, call);
        t.send(next.queue, dataOf(next), optionsOf(next));
        return run;
      });
      return undefined;
    });
  }
}

/** An attempt that follows an expired lease takes longer, so that it is still running when a frozen predecessor wakes up. */
function isSuccessor({ attempt, data: { behavior, workMs } }: Job<Data>, queue: string): boolean {
  return attempt === 2 && !behavior.startsWith("throw") && workMs > 0 && workMs < LEASE_MS && SHARED.includes(queue);
}

function endingOf({ attempt, data: { behavior, sentAt } }: Job<Data>): Ending {
  if (behavior === "throw-once") return attempt === 1 ? "throw" : "return";
  if (behavior === "fail" || behavior === "snooze") return Date.now() - sentAt < YOUNG_MS ? behavior : "return";
  return behavior;
}
