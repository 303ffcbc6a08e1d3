/** The steps of one attempt of a job: replays those that are stored, runs the others, and suspends the job when only waits are left. */

import type { Value as Encoded } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { Value } from "../../api/operations.js";
import type { StoreFunction, StoreFunctionOptions, StoreTransaction } from "../../api/store.js";
import { Semaphore } from "../../async/semaphore.js";
import { decodeValue, encodeValue } from "../../encoding/values.js";
import { messageOf, truncate } from "../../support/thrown-values.js";
import { draftOf } from "../job-draft.js";
import type { ClaimedJob, JobStore, KeyAccess } from "../job-store.js";
import { inStepSpan } from "../observability/spans.js";
import { nameOf } from "../reports.js";
import { callWithin, requireOutsideCall } from "./call.js";
import { undeliveredEvent } from "./events.js";
import { Inbox } from "./inbox.js";
import {
  type Head,
  headKey,
  idempotencyKey,
  partKey,
  readPart,
  readSteps,
  runOf,
  type StepRow,
  stepKey,
  writePart,
} from "./layout.js";
import { withSteps } from "./sagas.js";
import { Suspension, type SuspensionHost, Waiting } from "./suspension.js";
import { ALREADY_ENDED, SagaTransitions } from "./transitions.js";
import { type CheckedUndo, checkCall, checkSleep, checkStep, checkStepName, checkWait } from "./validation.js";

/** The stored deadline of a call is this much later than its timeout, because the commit before the call takes time too. */
const COMMIT_ALLOWANCE_MS = 1000;
const ERROR_CHARACTERS = 500;
/** So many steps of a job run at the same time. Each has a deadline, which must not pass while it waits for the commits of the others. */
const STEP_CONCURRENCY = 32;

/** What the steps need of their attempt. */
export type StepHost = SuspensionHost & {
  readonly job: ClaimedJob;
  readonly keys: KeyAccess;
  readonly store: JobStore;
  readonly signal: AbortSignal;
  /** Throws if the attempt may not start another step. */
  requireRunning(): void;
  /** Commits a function only while the job's lease is held, and rejects unless it has committed. */
  commit<T>(work: StoreFunction<T>, options?: StoreFunctionOptions): Promise<T>;
  fail(reason: string): never;
};

type Parts = { value?: Encoded | undefined; undo?: CheckedUndo | undefined };

export class Steps {
  readonly #host: StepHost;
  readonly #run: string;
  #loading: Promise<Map<string, StepRow>> | undefined;
  #nextOrder = 1;
  #count = 0;
  readonly #used = new Set<string>();
  readonly #suspension: Suspension;
  readonly #steps = new Semaphore(STEP_CONCURRENCY);
  /** The commits that run none of the application's code take turns, because all of them write the head. */
  readonly #turns = new Semaphore(1);
  /** The stored rows by their order. It is undefined once a commit has failed, whose outcome may be unknown. */
  #rows: Map<number, StepRow> | undefined = new Map();
  /** The calls of `job.transaction()` that are in progress. */
  readonly #completing = new Set<Promise<unknown>>();

  constructor(host: StepHost) {
    this.#host = host;
    this.#run = runOf(host.job);
    this.#suspension = new Suspension(host);
    withSteps.set(host.job, this);
  }

  step(name: unknown, work: unknown, options: unknown): Promise<unknown> {
    return this.#begin(name, "step", async (row) => {
      const step = await checkStep(work, options);
      const run = async (t: StoreTransaction): Promise<unknown> => {
        const value = encoded(await step.work(t), row);
        this.#write(t, this.#finished(row), { value, undo: step.undo });
        return decoded(value);
      };
      return this.#steps.run(() => this.#commit(run, step.options));
    });
  }

  call(name: unknown, work: unknown, options: unknown): Promise<unknown> {
    return this.#begin(name, "call", async (row) => {
      const call = await checkCall(work, options);
      let deadline = 0;
      const started = await this.#inTurn((t) => {
        deadline = this.#host.now() + call.deadlineMs + COMMIT_ALLOWANCE_MS;
        const until = Math.max(deadline, row.until ?? 0);
        return this.#write(t, { ...row, state: "started", until, finishedAt: undefined }, { undo: call.undo });
      });
      const timeoutMs = Math.min(call.deadlineMs, deadline - this.#host.now());
      const key = idempotencyKey(this.#run, row.name);
      const scope = { attempt: this, name: row.name };
      const answer = await callWithin(timeoutMs, this.#host.signal, scope, (signal) => call.work({ key, signal }));
      // An attempt that has ended in time is finished. The deadline of an earlier attempt stays.
      const ended = { ...this.#finished(started), until: answer.isUnfinished ? started.until : row.until };
      let value: Encoded | undefined;
      try {
        if ("error" in answer) throw answer.error;
        value = encoded(answer.value, row);
      } catch (error) {
        const failed: StepRow = { ...ended, state: "failed", error: truncate(messageOf(error), ERROR_CHARACTERS) };
        // Without this write, the compensation only waits for the deadline. The call's own error matters more.
        await this.#save(failed).catch(() => undefined);
        throw error;
      }
      await this.#save({ ...ended, error: undefined }, { value });
      return decoded(value);
    });
  }

  sleep(name: unknown, ms: unknown): Promise<unknown> {
    return this.#begin(name, "sleep", async (row, isNew) => {
      const until = row.until ?? this.#host.now() + checkSleep(ms);
      if (until <= this.#host.now()) return void (await this.#save(this.#finished({ ...row, until })));
      return new Waiting(isNew ? await this.#save({ ...row, state: "waiting", until }) : row);
    });
  }

  waitFor(name: unknown, options: unknown): Promise<unknown> {
    return this.#begin(name, "wait", async (given, isNew) => {
      const { job, store } = this.#host;
      const timeoutMs = checkWait(options);
      const until = isNew && timeoutMs !== undefined ? this.#host.now() + timeoutMs : given.until;
      const row: StepRow = { ...given, state: "waiting", until };
      const isOver = until !== undefined && until <= this.#host.now();
      const undelivered = isOver ? await undeliveredEvent(store, job, row.name) : undefined;
      const event = await this.#inTurn(async (t) => {
        const taken = (await Inbox.read(t, job)).take(row.name);
        const value = taken === undefined ? undelivered : taken;
        if (value !== undefined) this.#write(t, this.#finished(row), { value: encodeValue(value) });
        else if (isOver) this.#write(t, { ...this.#finished(row), state: "timed-out" });
        else if (isNew) this.#write(t, row);
        return value;
      });
      return event !== undefined || isOver ? event : new Waiting(row);
    });
  }

  stored(): StepRow[] | undefined {
    const isIdle = this.#suspension.runningCount === this.#completing.size;
    return isIdle && this.#rows?.size ? [...this.#rows.values()] : undefined;
  }

  /** A step that begins during `job.transaction()` waits for it, and is refused if that has completed the job. */
  completeWith<T>(transaction: Promise<T>): Promise<T> {
    const end = (): boolean => this.#completing.delete(transaction);
    this.#completing.add(transaction);
    transaction.then(end, end);
    return this.#suspension.hold(transaction);
  }

  /** Call this when the handler has ended, with its error if it has thrown. Resolves with the errors of steps that it has not seen. */
  end(thrown?: string): Promise<unknown[]> {
    if (this.#suspension.state === "suspended")
      this.#host.wentOn(thrown === undefined ? "returned" : `threw ${thrown}`);
    return this.#suspension.end();
  }

  #begin(
    name: unknown,
    kind: StepRow["kind"],
    run: (row: StepRow, isNew: boolean) => Promise<unknown>,
  ): Promise<unknown> {
    if (this.#suspension.state !== "suspended") {
      return this.#suspension.watch(this.#replayOrRun(name, kind, run), kind === "sleep" || kind === "wait");
    }
    this.#host.wentOn(`reached step "${name}"`);
    return new Promise(() => undefined);
  }

  async #replayOrRun(
    given: unknown,
    kind: StepRow["kind"],
    run: (row: StepRow, isNew: boolean) => Promise<unknown>,
  ): Promise<unknown> {
    const { job, keys } = this.#host;
    const name = checkStepName(given, this.#used);
    if (kind === "sleep") requireOutsideCall(this, `job.sleep("${name}")`);
    if (kind === "wait") requireOutsideCall(this, `job.waitFor("${name}")`);
    if (this.#suspension.state === "ending")
      throw new AyesError("invalid", `step "${name}" cannot start, because the handler has ended`);
    if (this.#completing.size > 0) await Promise.allSettled(this.#completing);
    this.#host.requireRunning();
    this.#loading ??= this.#load();
    const row = (await this.#loading).get(name);
    if (!row) return inStepSpan(job, { kind, name }, () => run(this.#newRow(name, kind), true));
    if (row.kind !== kind) {
      const detail = `step "${name}" of ${nameOf(job)} is stored as a ${row.kind}, but the handler now makes it a ${kind}`;
      throw new AyesError("invalid", detail, { next: "give the changed step a new name" });
    }
    if (row.state !== "done" && row.state !== "timed-out") return inStepSpan(job, row, () => run(row, false));
    return readPart(keys, partKey({ run: this.#run, order: row.order }, "value"), row.value);
  }

  #newRow(name: string, kind: StepRow["kind"]): StepRow {
    if (++this.#count > LIMITS.steps) {
      const detail = `${nameOf(this.#host.job)} has reached the limit of ${LIMITS.steps} steps. Step "${name}" did not run`;
      throw new AyesError("too-large", detail, { next: "send further jobs from a step, and let them do the rest" });
    }
    return { name, kind, order: this.#nextOrder++, state: "started", startedAt: this.#host.now() };
  }

  async #load(): Promise<Map<string, StepRow>> {
    const { job, keys } = this.#host;
    const head = (await keys.read([headKey(job)]))[0]?.value as Head | undefined;
    if (head?.sentAt !== job.sentAt) {
      if (head && head.keepMs === undefined) await this.#commit((t) => this.#undoReplaced(t));
      return new Map();
    }
    if (head.state !== "open") this.#host.fail(ALREADY_ENDED);
    const rows = await readSteps(keys, this.#run);
    for (const row of rows) this.#rows?.set(row.order, row);
    this.#count = rows.length;
    this.#nextOrder = (rows.at(-1)?.order ?? 0) + 1;
    return new Map(rows.map((row) => [row.name, row]));
  }

  async #undoReplaced(t: StoreTransaction): Promise<void> {
    const sagas = new SagaTransitions(t, this.#host.keys);
    await sagas.read(this.#host.job);
    for (const send of sagas.sends) draftOf(t).add(send);
  }

  #finished(row: StepRow): StepRow {
    return { ...row, state: "done", finishedAt: this.#host.now() };
  }

  #commit<T>(work: StoreFunction<T>, options?: StoreFunctionOptions): Promise<T> {
    return this.#host.commit(work, options).catch((error: unknown) => {
      this.#rows = undefined;
      throw error;
    });
  }

  #inTurn<T>(work: StoreFunction<T>): Promise<T> {
    return this.#turns.run(() => this.#commit(work));
  }

  #save(row: StepRow, parts?: Parts): Promise<StepRow> {
    return this.#inTurn((t) => this.#write(t, row, parts));
  }

  #write(t: StoreTransaction, given: StepRow, { value, undo }: Parts = {}): StepRow {
    const { job } = this.#host;
    const name = { run: this.#run, order: given.order };
    const row = { ...given };
    if (value !== undefined) row.value = writePart(t, partKey(name, "value"), value);
    if (undo) {
      if (row.undo?.data === true) t.del(partKey(name, "undo"));
      const data = writePart(t, partKey(name, "undo"), undo.data);
      row.undo = { queue: undo.queue, data, state: "held", traceparent: job.traceparent };
    }
    t.put<StepRow>(stepKey(name), row);
    this.#rows?.set(row.order, row);
    t.put<Head>(headKey(job), { run: this.#run, sentAt: job.sentAt, state: "open" });
    return row;
  }
}

function encoded(value: unknown, { name, kind }: StepRow): Encoded | undefined {
  const subject =
    kind === "call"
      ? `the value of call "${name}", which has run and will be repeated,`
      : `the value of step "${name}"`;
  return value === undefined ? undefined : encodeValue(value, subject);
}

/** The first run gets a copy too, so that it sees what a replay will see. */
function decoded(value: Encoded | undefined): Value | undefined {
  return value === undefined ? undefined : decodeValue(value);
}
