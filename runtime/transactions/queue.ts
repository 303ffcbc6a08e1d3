/** Implements `Queue`: checks the arguments of each call, and passes it to the job store, the workers or the schedules. */

import { isSynchronous } from "../addons/databases/application-transaction.js";
import { BulkRun } from "../addons/jobs/bulk-actions.js";
import { infosOf } from "../addons/jobs/inspection.js";
import type { Jobs } from "../addons/jobs/jobs.js";
import { isPaused, pause, resume } from "../addons/jobs/pausing.js";
import { DAY_MS, DEFAULT_RESULT_MS } from "../addons/jobs/policy.js";
import { eventJob } from "../addons/jobs/sagas/layout.js";
import { checkEvent } from "../addons/jobs/sagas/validation.js";
import { readSchedules } from "../addons/jobs/schedule-keys.js";
import { listJobs } from "../addons/jobs/selection/listing.js";
import type { BulkAction } from "../addons/jobs/selection/summary.js";
import {
  checkDrain,
  checkJobId,
  checkQueue,
  checkReopen,
  checkSchedule,
  checkScheduleName,
  checkWork,
  requireNoOptions,
  requireValidData,
} from "../addons/jobs/validation.js";
import type { Schema } from "../api/collections.js";
import type { JobCounts, JobInfo, JobWorker, ScheduleInfo, SendManyOptions, SendOptions } from "../api/jobs.js";
import type { Drained, Queue, ResultOf } from "../api/queues.js";
import type { NotifyOptions } from "../api/sagas.js";
import type { ReturningStore } from "../api/store.js";
import type { FunctionResult } from "../api/transactions.js";
import { requireOutside } from "../async/nesting.js";
import { withoutTags } from "../encoding/payloads.js";
import { checkMs } from "../validation/numbers.js";
import { requireRecord } from "../validation/options.js";
import { checkSchema } from "../validation/schemas.js";
import { requireObject } from "../validation/transactions.js";
import { send, sendMany, trySend } from "./sends.js";

export type StoreQueue<T, Input, Run = ReturningStore["transaction"], Returned = unknown> = Queue<
  T,
  Input,
  Run,
  Returned,
  "return"
>;

export class JobQueue<T, Input, Run, Returned> implements StoreQueue<T, Input, Run, Returned> {
  readonly name: string;
  readonly schema: Schema<unknown, T> | undefined;
  readonly #jobs: Jobs;

  constructor(jobs: Jobs, name: unknown, schema?: unknown) {
    this.name = checkQueue(name);
    this.schema = checkSchema(schema);
    this.#jobs = jobs;
  }

  send(data: unknown, options?: SendOptions): Promise<FunctionResult<string>> {
    return send(this.#jobs, this, data, options);
  }

  trySend(data: unknown, options?: SendOptions): Promise<FunctionResult<string | undefined>> {
    return trySend(this.#jobs, this, data, options);
  }

  sendMany(jobs: unknown, options?: SendManyOptions): Promise<FunctionResult<string[]>> {
    return sendMany(this.#jobs, this, jobs, options);
  }

  async pause(): Promise<void> {
    requireOutside();
    await pause(this.#jobs, this.name);
  }

  async resume(): Promise<void> {
    requireOutside();
    await resume(this.#jobs, this.name);
  }

  isPaused(): Promise<boolean> {
    return isPaused(this.#jobs.keys, this.name);
  }

  work(handler: unknown, options?: unknown): JobWorker<T, Returned> {
    return this.#jobs.workers.work(checkWork(this, handler, options)) as JobWorker<T, Returned>;
  }

  async drain(handler: unknown, options?: unknown): Promise<Drained> {
    requireOutside();
    return this.#jobs.workers.drain(checkDrain(this, handler, options));
  }

  async get(id: string): Promise<JobInfo<T, ResultOf<Returned>> | undefined> {
    const [job] = await this.#jobs.store.reader.get(this.name, [checkJobId(id)]);
    if (!job) return undefined;
    const [info] = await infosOf(this.#jobs, [job], true);
    return info && this.#parsed(info);
  }

  async list(query?: unknown): Promise<JobInfo<T, ResultOf<Returned>>[]> {
    const jobs = await listJobs(this.#jobs.store.reader, this.name, query);
    return Promise.all((await infosOf(this.#jobs, jobs, false)).map((info) => this.#parsed(info)));
  }

  /** Data that the schema refuses is shown as it is stored, because such jobs are the ones that people need to look at. */
  async #parsed(stored: JobInfo): Promise<JobInfo<T, ResultOf<Returned>>> {
    const info = withoutTags(stored) as JobInfo<T, ResultOf<Returned>>;
    const answer = await this.schema?.["~standard"].validate(info.data);
    return { ...info, data: answer && answer.issues === undefined ? answer.value : info.data };
  }

  counts(): Promise<JobCounts> {
    return this.#jobs.store.reader.counts(this.name);
  }

  async result<Result>(id: string, options: unknown = {}): Promise<Result> {
    const { deadlineMs = DEFAULT_RESULT_MS } = requireObject(options, "the options", ["deadlineMs"]);
    const waitMs = checkMs(deadlineMs, "deadlineMs", 1, DAY_MS);
    return withoutTags(await this.#jobs.results.wait(this.name, checkJobId(id), waitMs)) as Result;
  }

  async cancel(id: string, options?: unknown): Promise<boolean> {
    requireNoOptions("cancel", options);
    requireOutside();
    return this.#jobs.sagas.operations.cancel(this.name, checkJobId(id), this.#jobs.keepMsOf(this.name));
  }

  async retry(id: string, options?: unknown): Promise<boolean> {
    const { reopen, ...others } = Object(typeof options === "object" ? options : undefined);
    requireNoOptions("retry", others);
    requireOutside();
    return (await this.#jobs.sagas.operations.retry(this.name, checkJobId(id), checkReopen(reopen))) > 0;
  }

  async remove(id: string, options?: unknown): Promise<boolean> {
    requireNoOptions("remove", options);
    requireOutside();
    return this.#jobs.sagas.operations.remove(this.name, checkJobId(id));
  }

  retryAll(filter?: unknown, options?: unknown): Promise<number> {
    return this.#changeAll("retry", filter, options);
  }

  runAll(filter?: unknown, options?: unknown): Promise<number> {
    return this.#changeAll("run", filter, options);
  }

  cancelAll(filter?: unknown, options?: unknown): Promise<number> {
    return this.#changeAll("cancel", filter, options);
  }

  removeAll(filter?: unknown, options?: unknown): Promise<number> {
    return this.#changeAll("remove", filter, options);
  }

  async #changeAll(action: BulkAction, filter: unknown, options: unknown): Promise<number> {
    requireNoOptions(`${action}All`, options);
    requireRecord(`queue.${action}All`, options);
    requireOutside();
    const bulk = new BulkRun(this.#jobs, this.name, action, filter);
    await bulk.run();
    return bulk.changed;
  }

  /** Like `send`, it inserts or throws before it returns if the application's transaction is synchronous. */
  notify(id: string, name: string, value?: unknown, options: NotifyOptions = {}): Promise<boolean> {
    const { events, store, sagas } = this.#jobs;
    const transaction = options?.transaction;
    try {
      requireObject(options, "the options", ["transaction"]);
      const event = checkEvent(id, name, value);
      if (transaction !== undefined)
        return Promise.resolve(store.writer.sendIn(transaction, [eventJob(this.name, event)])).then(() => true);
      requireOutside();
      return sagas.operations.inTurn(() => events.deliver(this.name, event));
    } catch (error) {
      if (isSynchronous(transaction)) throw error;
      return Promise.reject(error);
    }
  }

  async schedule(pattern: string, options?: unknown): Promise<FunctionResult<Date>> {
    const request = checkSchedule(this.name, pattern, options);
    await requireValidData(this, withoutTags(request.data));
    // The cron library is loaded when it is needed.
    const { schedule } = await import("../addons/jobs/schedule.js");
    return this.#jobs.keys.transaction((t) => schedule(t, request));
  }

  async schedules(): Promise<ScheduleInfo[]> {
    const stored = await readSchedules(this.#jobs.keys, this.name);
    return stored.map(({ name, plan: { pattern, timeZone, dueAt } }) => {
      return { name, pattern, timeZone: timeZone || "UTC", next: new Date(dueAt) };
    });
  }

  async unschedule(options?: unknown): Promise<FunctionResult<boolean>> {
    const which = checkScheduleName(this.name, options);
    const { unschedule } = await import("../addons/jobs/schedule.js");
    return this.#jobs.keys.transaction((t) => unschedule(t, which));
  }
}
