/** Watches the steps of one attempt, and suspends the job when its handler awaits nothing but sleeps and events. */

import { LIMITS } from "../../api/limits.js";
import { NoticingPromise } from "../../async/noticing-promise.js";
import { compact } from "../../support/defined-properties.js";
import type { Head, StepRow } from "./layout.js";

/** After a step has failed next to a wait, the handler may be in a `catch` or `finally` block. It has this long to end. */
const CLEANUP_MS = 5000;

/** The answer of a step that cannot end in this attempt. */
export class Waiting {
  readonly row: StepRow;

  constructor(row: StepRow) {
    this.row = row;
  }
}

export type SuspensionHost = {
  /** The time by the clock that decides when the job is due. */
  now(): number;
  /** Ends the attempt without ending the handler, which is left to the garbage collector. */
  suspend(delayMs: number, waitingFor: NonNullable<Head["waitingFor"]>): void;
  /** Reports that the handler has gone on after its job was suspended. */
  wentOn(what: string): void;
};

type Step = { promise: NoticingPromise<unknown>; isWait: boolean; waitsAt?: StepRow };

export class Suspension {
  state: "running" | "suspended" | "ending" = "running";
  readonly #host: SuspensionHost;
  readonly #running = new Set<Promise<unknown>>();
  /** The steps that are running or waiting. */
  readonly #open = new Set<Step>();
  readonly #failed = new Map<Step, unknown>();
  #cleanup: NodeJS.Timeout | undefined;

  constructor(host: SuspensionHost) {
    this.#host = host;
  }

  get runningCount(): number {
    return this.#running.size;
  }

  /** A step that waits gets a promise that never settles, so no `catch` or `finally` of the handler can see the suspension. */
  watch(work: Promise<unknown>, isWait: boolean): Promise<unknown> {
    const promise = new NoticingPromise<unknown>((resolve, reject) => {
      const onValue = (value: unknown): void => {
        if (value instanceof Waiting) step.waitsAt = value.row;
        else if (this.#open.delete(step)) resolve(value);
      };
      this.hold(work).then(onValue, (error: unknown) => {
        this.#noteFailure(step, error);
        reject(error);
      });
    });
    const step: Step = { promise, isWait };
    this.#open.add(step);
    promise.onHeard = () => this.#check();
    return promise;
  }

  /** The job is not suspended while this work is in progress. */
  hold<T>(work: Promise<T>): Promise<T> {
    const end = (): void => {
      this.#running.delete(work);
      this.#check();
    };
    this.#running.add(work);
    work.then(end, end);
    return work;
  }

  /** Call this when the handler has ended. It waits for the running steps, and resolves with the errors that the handler has not seen. */
  async end(): Promise<unknown[]> {
    if (this.state === "running") this.state = "ending";
    clearTimeout(this.#cleanup);
    for (const step of this.#failed.keys()) if (step.promise.isHeard) this.#failed.delete(step);
    await Promise.allSettled(this.#running);
    return [...this.#failed.values()];
  }

  #noteFailure(step: Step, error: unknown): void {
    this.#open.delete(step);
    this.#failed.set(step, error);
    if (this.state !== "running" || ![...this.#open].some(({ isWait }) => isWait)) return;
    clearTimeout(this.#cleanup);
    this.#cleanup = setTimeout(() => {
      this.#cleanup = undefined;
      this.#check();
    }, CLEANUP_MS);
  }

  /** The handler first gets the chance to start its next step. */
  #check(): void {
    if (this.#running.size === 0 && this.#open.size > 0) setImmediate(() => this.#suspendIfIdle());
  }

  #suspendIfIdle(): void {
    if (this.state !== "running" || this.#running.size > 0 || this.#cleanup) return;
    const rows = [...this.#open].flatMap(({ promise, waitsAt }) => (promise.isHeard && waitsAt) || []);
    if (rows.length === 0) return;
    this.state = "suspended";
    const until = Math.min(...rows.map((row) => row.until ?? Number.POSITIVE_INFINITY));
    this.#host.suspend(
      Math.min(LIMITS.ttlMs, Math.max(0, until - this.#host.now())),
      rows.map(({ kind, name, until }) => ({ kind: kind as "sleep" | "wait", name, ...compact({ until }) })),
    );
  }
}
