/** Works the jobs of one queue: takes as many as it has room for, and finds those that other programs have lost. */

import { setImmediate } from "node:timers/promises";
import type { JobHandler } from "../api/jobs.js";
import type { Value } from "../api/operations.js";
import type { Store } from "../api/store.js";
import { eachOf } from "../async/each-of.js";
import type { Semaphore } from "../async/semaphore.js";
import { Bell } from "../async/wake-up.js";
import type { LoopHealth, Outages } from "../diagnostics/outages.js";
import { Removal, TOGETHER } from "./batched-removal.js";
import { fail } from "./completion.js";
import { HandlerScope } from "./handler-scope.js";
import { type Program, SIGN_MS } from "./heartbeat.js";
import { Rescue } from "./lease-expiry.js";
import type { Hearer } from "./notifications.js";
import { Queue } from "./polling.js";
import { type Completion, RunningJob } from "./running-job.js";
import { dataOf, type Taken, take, type Waiting } from "./transitions.js";
import type { Policy } from "./validation.js";

/** The keys that a worker reads and writes. */
export type Ground = Pick<Store, "transact" | "transaction" | "snapshot" | "read" | "scanAll" | "watch"> & {
  /** The most keys of a commit that does not block all other commits. Absent: no limit. */
  readonly maxLockedKeys?: number | undefined;
};
/** What the workers of one process share. `completing` is the store, with a limit on the concurrency of its calls. */
export type Shared = {
  store: Ground;
  completing: Pick<Store, "transact" | "transaction">;
  program: Program;
  polls: Semaphore;
  outages: Outages;
};
export type Task = { queue: string; handler: JobHandler<Value, Store["transaction"]>; policy: Policy };

/** How often an idle worker looks, if no news come. */
const SLOW_MS = 30_000;
const LOST = "the lease on the job expired: the worker crashed, stopped responding or did not finish in time";
/** The longest pause after another worker was first. */
const JOSTLE_MS = 20;
const JOSTLED_MS = 1000;
/** Jobs that it looks for at once: etcd goes through all that wait to find the first ones. */
const AHEAD = 200;
/** A worker stops claiming while this many of its jobs wait for their end to be written. */
const MAX_UNRECORDED = 1000;
const UNRECORDED_PAUSE_MS = 50;

export class Worker implements Hearer {
  readonly queue: string;
  readonly #store: Ground;
  readonly #program: Program;
  readonly #task: Task;
  readonly #waiting: Queue;
  readonly #rescue: Rescue;
  readonly #completion: Completion;
  readonly #polls: Semaphore;
  /** Rings when there may be something to take. */
  readonly #bell = new Bell();
  /** Rings when other programs may have jobs, which could get lost. */
  readonly #alarm = new Bell();
  /** Jobs that have not ended, and the number of those whose handler runs. */
  readonly #running = new Map<Promise<void>, HandlerScope>();
  #busy = 0;
  /** The last rounds of its loops. */
  readonly #loops: Promise<unknown>[];
  /** Jobs that it has found, and has no room for yet: they have waited longer than all that come. */
  #ahead: readonly Waiting[] = [];
  /** When another worker was first. For a while it keeps none for later, and does not begin with the first. */
  #jostledAt = Number.NEGATIVE_INFINITY;
  /** Whether somebody has taken jobs since the last look for lost ones, and whether the next look is soon. */
  #hasNews = false;
  #isAlert = true;
  #isClosed = false;

  constructor({ store, completing, program, polls, outages }: Shared, task: Task) {
    this.#store = store;
    this.#program = program;
    this.#task = task;
    this.queue = task.queue;
    this.#waiting = new Queue(store, task.queue);
    this.#polls = polls;
    const health = outages.loop(
      `the result of a job of queue ${task.queue} cannot be recorded, so the job may run again`,
    );
    this.#completion = { store: completing, removal: new Removal(completing, health), health };
    this.#rescue = new Rescue(store, program, task.queue);
    this.#loops = [
      this.#repeat(this.#bell, outages.loop(`jobs of queue ${task.queue} cannot be claimed`), () => this.#round()),
      this.#repeat(this.#alarm, outages.loop(`abandoned jobs of queue ${task.queue} cannot be rescued`), () =>
        this.#save(),
      ),
    ];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const bell of [this.#bell, this.#alarm]) bell.ring();
    await Promise.all(this.#loops);
    await Promise.all(this.#running.keys());
    this.#completion.health.reset();
  }

  /** After `close`, resolves when each job has ended or its handler has called a `close()` itself. */
  async othersEnded(): Promise<void> {
    await Promise.all(this.#loops);
    await Promise.all([...this.#running].map(([ended, scope]) => Promise.race([ended, scope.closing])));
  }

  /** Does this again and again: after the pause that it wants, or when the bell rings. After a failure it backs off. */
  async #repeat(bell: Bell, health: LoopHealth, work: () => Promise<number>): Promise<void> {
    while (!this.#isClosed) {
      let startedAt = 0;
      try {
        const pauseMs = await this.#polls.run(async () => {
          startedAt = performance.now();
          return this.#isClosed ? 0 : work();
        });
        health.reset();
        if (!this.#isClosed) await bell.wait(pauseMs);
      } catch (error) {
        const until = performance.now() + health.failed(error, startedAt);
        // Notifications do not end the backoff: on a busy queue, each of them would cause another failing request.
        while (!this.#isClosed && performance.now() < until) await bell.wait(until - performance.now());
      }
    }
    health.reset();
  }

  come(first?: string): void {
    this.#waiting.beginAt(first);
    this.#bell.ring();
  }

  go(): void {
    this.#hasNews = true;
    if (!this.#isAlert) this.#alarm.ring();
  }

  /** Has jobs tried again that others have lost. Returns when to look again. */
  async #save(): Promise<number> {
    const hasNews = this.#hasNews;
    this.#hasNews = false;
    this.#isAlert = true;
    const { lost, isOver } = await this.#rescue.look();
    // The loop retries a failed write, so that no poll of another queue waits for these retries.
    await eachOf(lost, TOGETHER, (job) =>
      fail(this.#completion.store, job, LOST, this.#task.policy, { patienceMs: 0 }),
    );
    this.#isAlert = hasNews || !isOver;
    return this.#isAlert ? SIGN_MS : SLOW_MS;
  }

  /** Takes jobs that are due. Returns when to look again. */
  async #round(): Promise<number> {
    // Each job is two keys.
    const most = Math.min(TOGETHER, (this.#store.maxLockedKeys ?? Number.POSITIVE_INFINITY) / 2);
    const room = Math.min(most, this.#task.policy.atOnce - this.#busy);
    if (room === 0) return SLOW_MS;
    if (this.#running.size - this.#busy >= MAX_UNRECORDED) return UNRECORDED_PAUSE_MS;
    const isJostled = performance.now() - this.#jostledAt < JOSTLED_MS;
    if (isJostled || this.#ahead.length < room) {
      const { due, nextAt } = await this.#waiting.look(isJostled ? 4 * room : AHEAD);
      this.#ahead = due;
      if (due.length === 0) return Math.max(0, Math.min(nextAt - Date.now(), SLOW_MS));
    }
    const first = isJostled ? room * Math.floor(Math.random() * Math.ceil(this.#ahead.length / room)) : 0;
    const wanted = this.#ahead.slice(first, first + room);
    const found = this.#ahead;
    // After a failed claim, the next round starts with a new poll.
    this.#ahead = [];
    const taken = await take(this.#store, this.queue, wanted, { program: this.#program.name });
    if (!isJostled && taken.length > 0) this.#ahead = found.slice(taken.length);
    if (taken.length === 0) {
      this.#jostledAt = performance.now();
      return Math.random() * JOSTLE_MS;
    }
    const reading = dataOf(this.#store, taken);
    this.#begin(taken, reading);
    // The read counts as part of this poll. If it fails, the jobs fail with its error.
    await reading.catch(() => undefined);
    // Quick handlers end meanwhile. Else it would take the few for which there is room, while the room of all others stands empty.
    await setImmediate();
    return 0;
  }

  #begin(taken: readonly Taken[], reading: Promise<(Value | undefined)[]>): void {
    for (const [index, job] of taken.entries()) {
      const name = job.version + job.id;
      this.#program.begin(name);
      const scope = new HandlerScope();
      const running = this.#run(
        job,
        scope,
        reading.then((found) => found[index]),
      ).finally(() => {
        this.#program.end(name);
        this.#running.delete(running);
      });
      this.#running.set(running, scope);
      this.#busy += 1;
    }
  }

  async #run(job: Taken, scope: HandlerScope, reading: Promise<Value | undefined>): Promise<void> {
    const { handler, policy } = this.#task;
    const running = new RunningJob(this.#store, this.#completion, job, policy);
    const flaw = await scope.run(() => running.work(handler, reading));
    this.#busy -= 1;
    this.#bell.ring();
    await running.end(flaw);
  }
}
