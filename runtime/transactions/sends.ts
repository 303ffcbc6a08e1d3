/** Implements `send`, `trySend` and `sendMany`: checks all jobs, and then writes them in a commit of their own or in the application's transaction. */

import { setImmediate } from "node:timers/promises";
import { isSynchronous } from "../addons/databases/application-transaction.js";
import { draftOf } from "../addons/jobs/job-draft.js";
import type { NewJob } from "../addons/jobs/job-store.js";
import type { Jobs } from "../addons/jobs/jobs.js";
import { startSend } from "../addons/jobs/observability/spans.js";
import { checkNewJob, type NamedQueue, namedQueue, requireValidData } from "../addons/jobs/validation.js";
import { AyesError } from "../api/errors.js";
import type { SendManyOptions, SendOptions } from "../api/jobs.js";
import { LIMITS } from "../api/limits.js";
import type { FunctionResult } from "../api/transactions.js";
import { handled } from "../async/handled-promises.js";
import { requireOutside } from "../async/nesting.js";
import { grouped, inUnits } from "../support/text.js";
import { mustBe } from "../validation/expectations.js";
import { requireObject } from "../validation/transactions.js";
import { NO_ROOM, withinBudget } from "./write-budget.js";

/** The default deadline of a transaction is too short for the largest batch on a busy database. */
const BATCH_DEADLINE_MS = 30_000;

/** `validations` are those of an asynchronous schema. `value` returns what the call resolves with, after the write. */
type Batch<T> = { sent: NewJob[]; validations: Promise<unknown>[]; value(): T };

/** `queue` is a queue or its name. */
export function send(
  jobs: Jobs,
  queue: unknown,
  data: unknown,
  options?: SendOptions,
): Promise<FunctionResult<string>> {
  return sendChecked(jobs, options?.transaction, () => {
    const { job, validations } = checkOne(namedQueue(queue), data, options);
    return { sent: [job], validations, value: () => job.id };
  });
}

export function trySend(
  jobs: Jobs,
  queue: NamedQueue,
  data: unknown,
  options?: SendOptions,
): Promise<FunctionResult<string | undefined>> {
  return sendChecked(jobs, options?.transaction, () => {
    const { job, validations } = checkOne(queue, data, options);
    if (!job.isNamed) {
      const detail = "trySend requires the option id, by which duplicates are recognized. The job was not sent";
      throw new AyesError("invalid", detail, { next: "pass an id, or use send" });
    }
    job.isTried = !job.replace;
    return { sent: [job], validations, value: () => (job.isDuplicate ? undefined : job.id) };
  });
}

function checkOne(
  queue: NamedQueue,
  data: unknown,
  options: unknown,
): { job: NewJob; validations: Promise<unknown>[] } {
  const validation = requireValidData(queue, data);
  return { job: checkNewJob(queue.name, data, options), validations: validation ? [validation] : [] };
}

export function sendMany(
  jobs: Jobs,
  queue: NamedQueue,
  given: unknown,
  options: SendManyOptions = {},
): Promise<FunctionResult<string[]>> {
  return sendChecked(jobs, options?.transaction, () => {
    requireObject(options, "the options of sendMany", ["transaction"]);
    return checkBatch(queue, given);
  });
}

function checkBatch(queue: NamedQueue, given: unknown): Batch<string[]> {
  if (!Array.isArray(given)) throw mustBe("the jobs of sendMany", "an array of { data, ...options }", given);
  if (given.length > LIMITS.sentJobs) throw tooLarge(`${grouped(LIMITS.sentJobs)} jobs`);
  const validations: Promise<unknown>[] = [];
  let bytes = 0;
  const sent = Array.from(given, (entry: unknown, index) => {
    try {
      const { data, transaction, ...options } = requireObject(entry, "the job");
      if (transaction !== undefined)
        throw new AyesError("invalid", "the option transaction belongs in the second argument");
      if (!("data" in Object(entry))) throw new AyesError("invalid", "the job lacks the field data");
      const validation = requireValidData(queue, data);
      if (validation) validations.push(handled(validation.catch((error: unknown) => refuseAt(index, error))));
      const job = checkNewJob(queue.name, data, options);
      bytes += Buffer.byteLength(job.data);
      if (bytes > LIMITS.sentBytes) throw tooLarge(`${inUnits(LIMITS.sentBytes)} of data`);
      return job;
    } catch (error) {
      return refuseAt(index, error);
    }
  });
  return { sent, validations, value: () => sent.map(({ id }) => id) };
}

function refuseAt(index: number, error: unknown): never {
  if (!(error instanceof AyesError)) throw error;
  const { code, detail, ...about } = error.why;
  throw new AyesError(code, `sendMany sent no job, because of the job at index ${index}: ${detail}`, about);
}

function tooLarge(limit: string): AyesError {
  return new AyesError("too-large", `one call of sendMany takes at most ${limit}. Nothing was written`, {
    next: "send the jobs in several calls",
  });
}

/**
 * The callback of a synchronous SQLite transaction cannot await, and commits unless it throws. So there the jobs are inserted before
 * this returns, and an error is thrown instead of being returned in a promise.
 */
function sendChecked<T>(
  jobs: Jobs,
  transaction: object | undefined,
  check: () => Batch<T>,
): Promise<FunctionResult<T>> {
  try {
    if (transaction === undefined) requireOutside();
    const batch = check();
    if (batch.validations.length === 0) return write(jobs, batch, transaction);
    if (isSynchronous(transaction)) {
      const detail = `the schema of queue ${batch.sent[0]?.queue} validates asynchronously, but this SQLite transaction is synchronous`;
      throw new AyesError("invalid", detail, { next: "use a schema without asynchronous checks, or t.send()" });
    }
    const validated = handled(Promise.all(batch.validations));
    if (transaction !== undefined) return write(jobs, batch, transaction, validated);
    return validated.then(() => write(jobs, batch, undefined));
  } catch (error) {
    if (isSynchronous(transaction)) throw error;
    return Promise.reject(error);
  }
}

/** The jobs of a batch share one span. */
function write<T>(
  jobs: Jobs,
  { sent, value }: Batch<T>,
  transaction: object | undefined,
  ready?: Promise<unknown>,
): Promise<FunctionResult<T>> {
  const [first] = sent;
  const written = (): T => {
    jobs.meter.noteSent(sent);
    return value();
  };
  const inserted = (): FunctionResult<T> => ({ outcome: "committed", value: written(), attempts: 1 });
  if (!first) return Promise.resolve(inserted());
  const { writer } = jobs.store;
  const insert = (): Promise<FunctionResult<T>> => {
    const inserting = insertOnly();
    if (!sent.some(({ replace }) => replace)) return inserting;
    return inserting.finally(() => jobs.sagas.replacements.note(sent, transaction !== undefined));
  };
  const insertOnly = (): Promise<FunctionResult<T>> => {
    if (transaction !== undefined) return Promise.resolve(writer.sendIn(transaction, sent, ready)).then(inserted);
    const size = sent.reduce((sum, { data }) => sum + data.length, 0);
    const ending = withinBudget(size, () => (sent.length === 1 ? writer.send(first) : commitAll(jobs, sent)));
    if (!ending) return setImmediate({ outcome: "aborted", why: NO_ROOM, attempts: 0 });
    return ending.then((ended) => (ended.outcome === "committed" ? { ...ended, value: written() } : { ...ended }));
  };
  const span = startSend(first);
  if (!span) return insert();
  for (const job of sent) job.traceparent = first.traceparent;
  return span.around(insert, (ended) => span.endSend(ended));
}

function commitAll({ keys }: Jobs, sent: readonly NewJob[]): Promise<FunctionResult<void>> {
  return keys.transaction(
    (t) => {
      for (const job of sent) draftOf(t).add({ kind: "send", job });
    },
    { deadlineMs: BATCH_DEADLINE_MS },
  );
}
