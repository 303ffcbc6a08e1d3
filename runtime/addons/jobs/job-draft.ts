/** The jobs that one attempt of a transaction function sends, cancels or completes. They are written when the function has returned. */

import { getHeapStatistics } from "node:v8";
import { AyesError } from "../../api/errors.js";
import type { SendOptions } from "../../api/jobs.js";
import { LIMITS } from "../../api/limits.js";
import type { Log } from "../../api/log.js";
import type { StoreTransaction } from "../../api/store.js";
import type { FunctionEnd } from "../../api/transactions.js";
import type { OnRollback } from "../../participants/sql-branch/undo-log.js";
import { inUnits } from "../../support/text.js";
import type { PendingCommits } from "./commits/pending-commits.js";
import type { JobChange, JobStore, JobTransaction, JobWriter, NewJob, Withdrawal } from "./job-store.js";
import type { AttemptMeter } from "./observability/attempt-meter.js";
import { startSend } from "./observability/spans.js";
import { eventJob } from "./sagas/layout.js";
import { checkEvent } from "./sagas/validation.js";
import { checkJobId, checkNewJob, namedQueue, refuseForUploads, requireValidData } from "./validation.js";

/** What a transaction function needs of the jobs of its store. */
export type JobSink = {
  readonly store: Pick<JobStore, "usesTables">;
  readonly sagas: Pick<JobWriter, "write"> & { readonly commits: Pick<PendingCommits, "deletionOf"> };
  readonly meter: Pick<AttemptMeter, "noteSent">;
  readonly log: Log | undefined;
  /** How long a job of this queue is kept after it is cancelled. */
  keepMsOf(queue: string): number;
};

/** What the changes of one transaction may take of the heap. Job tables and duplicates have no other limit. */
const MAX_HEAP_BYTES = getHeapStatistics().heap_size_limit / 4;
/** A change without its data. */
const CHANGE_BYTES = 512;

const UNDONE = "the job was not sent, because its savepoint was rolled back";

type AttemptEnd = FunctionEnd<unknown> | { thrown: unknown };

/** The `keepMs` of `t.cancel()` is known only when the changes are written. */
type Change = JobChange | { kind: "cancel"; queue: string; id: string; keepMs?: undefined };

export class JobDraft {
  /** The jobs of the store whose transaction this is. */
  sink: JobSink | undefined;
  readonly #changes: Change[] = [];
  readonly #undone = new Set<Change>();
  readonly #onRollback: OnRollback;
  #heapBytes = 0;
  /** The data that is certain to be written to keys. A job with a chosen id may be a duplicate, and an event may be dropped. */
  #keyBytes = 0;
  /** The withdrawals whose check has not ended. */
  #unchecked = 0;
  #written = 0;
  #plainSends = 0;
  readonly #validations: Promise<unknown>[] = [];
  /** The jobs of `t.send()` that can be duplicates. */
  readonly #named: NewJob[] = [];
  #rows: readonly JobChange[] = [];
  readonly #onEnd: ((ended: AttemptEnd) => void)[] = [];
  #ended: AttemptEnd | undefined;

  constructor(onRollback: OnRollback) {
    this.#onRollback = onRollback;
  }

  /** Whether a change has come too late for `write`. */
  get hasUnwritten(): boolean {
    return !this.isEmpty && this.#changes.length > this.#written;
  }

  get heapBytes(): number {
    return this.#heapBytes;
  }

  get isEmpty(): boolean {
    return this.#changes.length === this.#undone.size;
  }

  /** Whether there are changes, and each is a `t.send()` without an id or a group. Such a job depends on no other job. */
  get hasOnlyPlainSends(): boolean {
    return this.#plainSends > 0 && this.#plainSends === this.#changes.length;
  }

  /** The changes that the engine must commit as rows. */
  get rows(): readonly JobChange[] {
    return this.#rows;
  }

  send(queue: unknown, data: unknown, options: SendOptions | undefined): string {
    if (options?.transaction !== undefined) {
      throw new AyesError("invalid", "t.send() does not take the option transaction, because the job commits with `t`");
    }
    const named = namedQueue(queue);
    const validation = requireValidData(named, data);
    const job = checkNewJob(named.name, data, options);
    const change = { kind: "send", job } as const;
    this.addUndoable(change);
    if (validation) this.#validations.push(validation);
    if (job.isNamed) this.#named.push(job);
    else if (job.group === undefined) this.#plainSends += 1;
    const span = startSend(job);
    if (span) this.onEnd((ended) => span.endSend(this.#undone.has(change) ? { thrown: new Error(UNDONE) } : ended));
    return job.id;
  }

  cancel(queue: unknown, id: unknown): void {
    const { name } = namedQueue(queue);
    refuseForUploads(name, "cancelled");
    this.addUndoable({ kind: "cancel", queue: name, id: checkJobId(id) });
  }

  /** The withdrawal and the `sends` take their place at once, and are dropped if `check` rejects. That check cannot see the earlier changes. */
  async withdraw(withdrawal: Withdrawal, sends: readonly JobChange[], check: () => Promise<void>): Promise<void> {
    if (this.#changes.some((one) => !this.#undone.has(one) && touches(one, withdrawal))) throw withdrawal.refusal();
    const start = this.#changes.length;
    this.#unchecked += 1;
    try {
      for (const change of [withdrawal, ...sends]) this.addUndoable(change);
      await check();
    } catch (error) {
      for (const change of [withdrawal, ...sends]) if (this.#changes.includes(change, start)) this.#undone.add(change);
      throw error;
    } finally {
      this.#unchecked -= 1;
    }
  }

  notify(queue: unknown, id: unknown, name: unknown, value: unknown): void {
    const event = checkEvent(id, name, value);
    this.addUndoable({ kind: "send", job: eventJob(namedQueue(queue).name, event) });
  }

  addUndoable(change: Change): void {
    const keyBytes = this.#reserve(change);
    this.#changes.push(change);
    this.#onRollback(() => {
      if (!this.#undone.has(change)) this.#keyBytes -= keyBytes;
      this.#undone.add(change);
    });
  }

  /** Throws `too-large` before the changes fill the heap, and then counts nothing. Returns the change's part of `#keyBytes`. */
  #reserve(change: Change): number {
    const job = change.kind === "send" ? change.job : undefined;
    const data = job?.data ?? "";
    const isInKeys = this.sink?.store.usesTables === false && !job?.isNamed && !isEvent(change);
    const keyBytes = isInKeys ? Buffer.byteLength(data) : 0;
    // One character above U+00FF makes V8 use two bytes for every character of the string.
    const width = typeof data === "string" && /[\u0100-\uffff]/.test(data) ? 2 : 1;
    const heapBytes = this.#heapBytes + CHANGE_BYTES + width * data.length;
    if (this.#keyBytes + keyBytes > LIMITS.transactionBytes)
      throw tooLarge(`its limit of ${inUnits(LIMITS.transactionBytes)}`);
    if (heapBytes > MAX_HEAP_BYTES) throw tooLarge("a quarter of the heap");
    this.#heapBytes = heapBytes;
    this.#keyBytes += keyBytes;
    return keyBytes;
  }

  add(change: JobChange): void {
    this.#changes.push(change);
  }

  /** A completion comes before the other changes, so that a job can send its own replacement. */
  addFirst(change: JobChange): void {
    this.#changes.unshift(change);
  }

  addRows(rows: readonly JobChange[]): void {
    this.#rows = [...this.#rows, ...rows];
  }

  /** Calls `callback` when the attempt has committed or failed. An attempt that has timed out is over before its jobs are written. */
  onEnd(callback: (ended: AttemptEnd) => void): void {
    if (this.#ended) callback(this.#ended);
    else this.#onEnd.push(callback);
  }

  end(ended: AttemptEnd): void {
    this.#ended = ended;
    for (const callback of this.#onEnd.splice(0)) callback(ended);
  }

  requireChecked(): void {
    if (this.#unchecked === 0) return;
    const detail = "the transaction function returned before uploads.keep() had finished. Nothing was written";
    throw new AyesError("invalid", detail, { next: "await each call of keep() and replace()" });
  }

  /** Returns undefined if there is nothing to wait for. */
  write(sink: JobSink, t: JobTransaction): Promise<void> | undefined {
    this.requireChecked();
    this.#written = this.#changes.length;
    if (this.#named.length > 0)
      this.onEnd((ended) => "outcome" in ended && ended.outcome === "committed" && sink.meter.noteSent(this.#named));
    const kept = this.#changes.filter((change) => !this.#undone.has(change)).filter(keepsRecipient);
    // Events come last, so that they are not older than a job that this transaction sends for them.
    const changes = [...kept.filter((change) => !isEvent(change)), ...kept.filter(isEvent)].map((change) =>
      change.kind === "cancel" ? { ...change, keepMs: change.keepMs ?? sink.keepMsOf(change.queue) } : change,
    );
    if (this.#validations.length === 0) return sink.sagas.write(t, changes);
    return Promise.all(this.#validations).then(() => sink.sagas.write(t, changes));
  }
}

function touches(change: Change, { queue, ids }: Withdrawal): boolean {
  if (change.kind === "send") return change.job.queue === queue && ids.includes(change.job.id);
  return change.kind === "withdraw" && change.queue === queue && change.ids.some((id) => ids.includes(id));
}

function isEvent(change: Change): boolean {
  return change.kind === "send" && change.job.recipient !== undefined;
}

/** Drops an event whose job this transaction goes on to replace or cancel. The delivery could not tell the order of the two changes. */
function keepsRecipient(change: Change, index: number, changes: readonly Change[]): boolean {
  if (change.kind !== "send" || change.job.recipient === undefined) return true;
  const { queue, recipient } = change.job;
  return !changes.slice(index).some((later) => {
    const ended = later.kind === "cancel" ? later : later.kind === "send" && later.job.replace && later.job;
    return ended && ended.queue === queue && ended.id === recipient;
  });
}

function tooLarge(limit: string): AyesError {
  const detail = `the jobs, events and cancellations of the transaction exceed ${limit}. This call had no effect`;
  const error = new AyesError("too-large", detail, { next: "use several transactions" });
  // Until its stack is read, an error keeps the objects of its frames alive, and with them all jobs of this draft.
  void error.stack;
  return error;
}

/** The draft of a transaction function's argument. The public type of `t` does not show it. */
export function draftOf(t: StoreTransaction): JobDraft {
  return (t as StoreTransaction & { readonly jobDraft: JobDraft }).jobDraft;
}

/** Runs a function whose result is to be stored. Calls that it has not awaited can still change that result, so they finish first. */
export async function settledResult<T, Result>(
  t: T,
  work: (t: T) => Result,
  writesJobs?: true,
): Promise<Awaited<Result>> {
  const result = await work(t);
  await (t as { settle(writesJobs?: boolean): unknown }).settle(writesJobs);
  return result;
}
