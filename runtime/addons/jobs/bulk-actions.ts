/** Retries, runs, cancels or removes all jobs that match a filter. Each batch commits alone, so an action can stop anywhere and be repeated. */

import { hash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../../api/errors.js";
import type { JobState } from "../../api/jobs.js";
import type { FollowedFailure } from "../../api/sagas.js";
import { mustBe } from "../../validation/expectations.js";
import { requireObject } from "../../validation/transactions.js";
import type { Jobs } from "./jobs.js";
import { chunksOf } from "./key-requests.js";
import { internalKindOf } from "./sagas/layout.js";
import { checkFilter, FILTER_FIELDS, type Filter } from "./selection/filter.js";
import type { BulkAction, JobSummary } from "./selection/summary.js";
import { checkQueue, refuseForUploads } from "./validation.js";

export type BulkJobs = Pick<Jobs, "store" | "sagas" | "stats" | "keepMsOf">;

const BATCH_SIZE = 500;
const MAX_REPEATED = 20;

/**
 * The states that each action visits, in this order. Waiting jobs come first, because the end of a running or failed job would start the
 * next job of its group. Their second visit finds the jobs that workers have moved meanwhile.
 */
const VISITS: Readonly<Record<BulkAction, readonly JobState[]>> = {
  retry: ["failed"],
  run: ["waiting"],
  cancel: ["waiting", "running", "waiting", "failed"],
  remove: ["waiting", "running", "waiting", "failed", "cancelled", "done"],
};

export class BulkRun {
  /** The number of jobs that have been changed so far. */
  changed = 0;
  /** After `count`: the first failed steps that a retry would repeat although a later step has begun. */
  repeated: FollowedFailure[] = [];
  /** The number of matching jobs that the last `count` or `run` has left out. */
  skipped = 0;
  /** When the first job was read. Later jobs are left alone, so the action ends under load and spares the compensations that it sends. */
  asOf: number | undefined;
  /** The fingerprints of the only jobs that `run` may change. `count` sets them, because times cannot prove which jobs it has seen. */
  counted: ReadonlySet<string> | undefined;
  readonly #jobs: BulkJobs;
  readonly #queue: string;
  readonly #action: BulkAction;
  readonly #filter: Filter;
  readonly #states: readonly JobState[];

  constructor(jobs: BulkJobs, queue: unknown, action: BulkAction, filter: unknown = {}) {
    this.#jobs = jobs;
    this.#queue = checkQueue(queue);
    this.#action = action;
    this.#filter = checkStrictly(filter);
    const { state, only } = this.#filter;
    if (action === "cancel" || action === "remove") refuseForUploads(this.#queue, "cancelled, or removed in bulk");
    if (action === "run" && only !== "retrying") refuseForUploads(this.#queue, "run early unless they are retrying");
    this.#states = VISITS[action].filter((one) => state === undefined || one === state);
    if (this.#states.length > 0) return;
    throw new AyesError("invalid", `the action ${action} does not apply to ${state} jobs. Nothing was changed`, {
      next: `select the state ${[...new Set(VISITS[action])].join(" or ")}`,
    });
  }

  /** Counts the jobs that `run` would change, and limits `run` to them. */
  async count(): Promise<number> {
    const counted = new Set<string>();
    this.skipped = 0;
    for await (const jobs of this.#batches(new Set(this.#states))) {
      const plan =
        this.#action === "retry" ? await this.#jobs.sagas.operations.previewRetry(jobs) : { jobs, failures: [] };
      for (const job of plan.jobs) counted.add(fingerprintOf(job));
      this.skipped += jobs.length - plan.jobs.length;
      this.repeated = [...this.repeated, ...plan.failures.filter(({ runsAgain }) => runsAgain)].slice(0, MAX_REPEATED);
    }
    this.counted = counted;
    return counted.size;
  }

  /** `shouldStop` is asked before each batch. Resolves with false if it has stopped the action. */
  async run(shouldStop: () => boolean = () => false): Promise<boolean> {
    const [action, queue] = [this.#action, this.#queue];
    const keepMs = action === "cancel" ? this.#jobs.keepMsOf(queue) : 0;
    let hasBegun = false;
    this.skipped = 0;
    try {
      for await (const jobs of this.#batches(this.#states)) {
        if (shouldStop()) return false;
        hasBegun = true;
        const changed = await this.#jobs.sagas.operations.changeMany({ action, queue, jobs, keepMs });
        this.changed += changed;
        this.skipped += jobs.length - changed;
        if (this.changed === this.counted?.size) break;
      }
      return true;
    } catch (error) {
      throw hasBegun ? this.#interruptedBy(error) : error;
    } finally {
      this.#jobs.stats.invalidate();
    }
  }

  async *#batches(states: Iterable<JobState>): AsyncGenerator<JobSummary[]> {
    for (const state of states) {
      for await (const { jobs, now } of this.#jobs.store.reader.scan(
        this.#queue,
        state,
        this.#filter.matcher?.scan ?? {},
      )) {
        // The first write must fall into a later millisecond. The delay also lets other work run next to a synchronous driver.
        await sleep(this.asOf === undefined ? 3 : 0);
        this.asOf ??= now;
        yield* chunksOf(
          jobs.filter((job) => this.#selects(job, now)),
          BATCH_SIZE,
        );
      }
    }
  }

  /** Whether a job that has run since `asOf` is left out. A counted job that is waiting again is still the job that was meant. */
  get #excludesLaterRuns(): boolean {
    const { state } = this.#filter;
    return state !== undefined && !(this.counted && state === "waiting");
  }

  #selects(job: JobSummary, now: number): boolean {
    const { only, matcher } = this.#filter;
    // A time in the future comes from a wrong clock, and must not put its job out of reach.
    const isLater = (time = 0): boolean => time > (this.asOf ?? now) && time <= now;
    const restarts = this.#action === "retry" || this.#action === "run";
    if (isLater(job.sentAt) || ((restarts || this.#excludesLaterRuns) && isLater(job.finishedAt ?? job.startedAt)))
      return false;
    if (this.counted?.has(fingerprintOf(job)) === false) return false;
    // An internal job carries an event or a cancellation for a saga that the filter may not match.
    if (!restarts && job.state !== "failed" && internalKindOf(job.id)) return false;
    if (this.#action === "run" && job.kind === "ready") return false;
    return (only === undefined || job.kind === only) && (matcher?.matches(job) ?? true);
  }

  /** The error of one commit may say that nothing was written, which is not true of the whole action. So its code must not be definite. */
  #interruptedBy(error: unknown): unknown {
    if (
      !(error instanceof AyesError) ||
      ((error.code === "invalid" || error.code === "forbidden") && this.changed === 0)
    )
      return error;
    const detail = `the action ${this.#action} stopped after it had changed ${this.changed} or more jobs of queue ${this.#queue}. Its last request failed: ${error.why.detail}`;
    return new AyesError(error.definite ? "timeout" : error.code, detail, {
      next: "repeat the action to change the remaining jobs",
    });
  }
}

/** An id can be used again, and `sentAt` tells its jobs apart. 48 bits keep the list short enough to travel through a browser. */
function fingerprintOf({ id, sentAt }: JobSummary): string {
  return hash("sha256", `${sentAt} ${id}`, "base64url").slice(0, 8);
}

/** `{ group: user.tenant }` with an undefined tenant, or a promise of a filter, must not select all jobs. */
function checkStrictly(filter: unknown): Filter {
  const given = requireObject(filter, "the filter", FILTER_FIELDS);
  if (Object.prototype.toString.call(given) !== "[object Object]") throw mustBe("the filter", "a plain object", filter);
  const unset = Object.keys(given).find((name) => given[name] === undefined);
  if (unset === undefined) return checkFilter(given);
  throw new AyesError("invalid", `the field ${unset} of the filter is undefined. Nothing was changed`, {
    next: "give it a value, or leave it out",
  });
}
