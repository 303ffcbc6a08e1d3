/**
 * Commits the independent writes that are ready in the same tick as one ordinary transaction. A batch that aborts has written nothing,
 * so its writes can be sent again, and only a write that was sent alone can fail for a reason of its own.
 */

import { isHiddenKey, isOwnKey } from "../../../actors/data/key-order.js";
import { ERRORS } from "../../api/error-codes.js";
import { asAyesError, type Why } from "../../api/errors.js";
import type { Result } from "../../api/operations.js";
import { Admission } from "../../async/admission.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import type { Deadline } from "../../async/deadline.js";
import { type Deferred, deferred } from "../../async/deferred.js";
import { activeContexts } from "../../diagnostics/tracing.js";
import { isRecordKey } from "../../encoding/hidden-keys.js";
import { coreKey } from "../../encoding/user-keys.js";
import { BATCH_ABORTED, idInBatch } from "../../engines/batches/unknown-batches.js";
import type { Capabilities, Failed } from "../../engines/engine.js";
import type { HotKeys } from "../../engines/hot-keys.js";
import { refused, sizeOf, type Write } from "./write.js";
import type { QueuedKeys } from "./write-queue.js";

/** A test of the application may replace the function with one that never calls back. */
const { nextTick } = process;

/** The batches in progress. Further ones wait, and grow meanwhile. A batch that takes longer than `SLOT_MS` keeps no other waiting. */
const SLOTS = 4;
const SLOT_MS = 100;
/** The characters of the keys and values in a batch. A larger transaction saves nothing more, and delays the small writes in it. */
const MAX_SIZE = 256 * 1024;
/** A write with more operations and checks gains little from a batch. */
const MAX_WRITE_ENTRIES = 64;
/** A batch has the earliest deadline of its writes, so a write with a shorter one would cut the others short. */
const MIN_DEADLINE_MS = 500;
/** How long all writes are sent alone while batches keep failing, as they do at a server with a validator. */
const SUSPENSION: Backoff = { firstMs: 2, maxMs: 1000 };
const QUEUED_TOO_LONG: Why = {
  code: "overloaded",
  detail: "the write waited for earlier writes of this process until too little of its deadline (deadlineMs) was left",
  next: "start fewer writes at a time, or raise deadlineMs",
};

type Keys = Required<Pick<QueuedKeys, "written" | "checked">>;

export type Batch = {
  writes: Write[];
  keys: string[];
  sender: unknown;
  /** The earliest deadline of its writes. */
  deadline: Deadline;
  entriesLeft: number;
  sizeLeft: number;
  result: Deferred<Result>;
  /** Resolves when later writes of its keys may be sent. It exists only once such a write waits. */
  released?: Deferred<void>;
  /** Is set once the batch is sent. Cancelling it stops its retries, and resolves with the result for a cancelled write. */
  cancel?: () => Promise<Result>;
  isCancelled?: true;
};

/** Whether the options and the content of a write allow a batch. Files, ranges and the work of the job store stay out of batches. */
export function isBatchable(write: Write): boolean {
  const { operations, checks, id, protocol, batchSize, retry, ofFunction, sends } = write;
  if ((id ?? protocol ?? batchSize ?? ofFunction?.commit) !== undefined || retry === false) return false;
  if (operations.length === 0 || entriesOf(write) > MAX_WRITE_ENTRIES) return false;
  const isShareable = (entry: { key: string } | { range: unknown }): boolean =>
    "key" in entry && (!isOwnKey(entry.key) || (sends ? isHiddenKey(entry.key) : isRecordKey(entry.key)));
  return operations.every(isShareable) && checks.every(isShareable) && sizeOf(write) <= MAX_SIZE / 4;
}

function entriesOf({ operations, checks, sends }: Write): number {
  return operations.length + checks.length + (sends?.length ?? 0);
}

export class Batches {
  readonly #capabilities: Capabilities;
  readonly #hot: HotKeys;
  readonly #send: (write: Write) => Promise<Result>;
  readonly #admission = new Admission(SLOTS, { slotMs: SLOT_MS });
  /** For each sender, the batch that takes further writes. */
  readonly #open = new Map<unknown, Batch>();
  /** The latest batch of each key, for as long as that batch can still be split. */
  readonly #holders = new Map<string, Batch>();
  #failures = 0;
  #suspendedUntil = 0;

  /** `send` gets the only write of a batch as it is, and several writes as one with `batchSize`. */
  constructor(capabilities: Capabilities, hot: HotKeys, send: (write: Write) => Promise<Result>) {
    this.#capabilities = capabilities;
    this.#hot = hot;
    this.#send = send;
  }

  /** Whether no write waits in a batch. */
  get isIdle(): boolean {
    return this.#holders.size === 0;
  }

  /** If a batch has one of these keys, resolves when a later write can no longer overtake the writes of that batch. */
  releaseOf(keys: readonly string[]): Promise<void> | undefined {
    for (const key of keys) {
      const batch = this.#holders.get(key);
      if (!batch) continue;
      this.#hot.keepOutOfBatches(key);
      batch.released ??= deferred();
      return batch.released.promise.then(() => this.releaseOf(keys));
    }
    return undefined;
  }

  /** Returns undefined if the write has to be sent alone. No write in a batch may write the keys that this one checks. */
  join(write: Write, { written, checked }: Keys): Batch | undefined {
    const { maxBatchEntries, minBatchDeadlineMs } = this.#capabilities;
    const keys = checked.length === 0 ? written : [...written, ...checked];
    const isSuspended = this.#failures > 0 && performance.now() < this.#suspendedUntil;
    const isHurried = write.deadline.deadlineMs < (minBatchDeadlineMs?.() ?? MIN_DEADLINE_MS);
    if (isSuspended || isHurried || write.signal?.aborted) return undefined;
    if (keys.some((key) => this.#hot.isOutOfBatches(key))) return undefined;
    const [entries, size] = [entriesOf(write), sizeOf(write)];
    let batch = this.#open.get(write.sender);
    // The queue lets additions to one key pass together.
    if (batch && written.some((key) => this.#holders.get(key) === batch)) return undefined;
    if (!batch || entries > batch.entriesLeft || size > batch.sizeLeft) {
      const entriesLeft = maxBatchEntries?.() ?? 0;
      if (entries > entriesLeft) return undefined;
      const { sender, deadline } = write;
      batch = { writes: [], keys: [], sender, deadline, entriesLeft, sizeLeft: MAX_SIZE, result: deferred() };
      this.#open.set(sender, batch);
      nextTick(this.#admit, batch);
    }
    batch.entriesLeft -= entries;
    batch.sizeLeft -= size;
    if (write.deadline.endsAt < batch.deadline.endsAt) batch.deadline = write.deadline;
    write.callers = activeContexts();
    batch.writes.push(write);
    batch.keys.push(...keys);
    for (const key of keys) this.#holders.set(key, batch);
    return batch;
  }

  readonly #admit = (batch: Batch): void => {
    const send = (): Promise<boolean> => this.#run(batch, this.#send);
    const refuse = (): Promise<boolean> => this.#run(batch, async (write) => refused(write, QUEUED_TOO_LONG));
    const patienceMs = (serviceMs?: number): number => batch.deadline.patienceMs(serviceMs);
    void this.#admission.run({ patienceMs }, { send, refuse, isServed: Boolean });
  };

  /** Resolves with whether the batch has committed. */
  async #run(batch: Batch, send: (write: Write) => Promise<Result>): Promise<boolean> {
    if (this.#open.get(batch.sender) === batch) this.#open.delete(batch.sender);
    const [first] = batch.writes;
    const isShared = batch.writes.length > 1;
    batch.cancel = () => batch.result.promise;
    if (!first) {
      this.#release(batch);
      return false;
    }
    let hasCommitted = false;
    try {
      const sending = send(isShared ? combined(batch) : first);
      if (!isShared) this.#release(batch);
      const result = await sending;
      if (isShared) this.#note("why" in result ? result.why : undefined);
      batch.result.resolve(result);
      hasCommitted = result.outcome === "committed";
    } catch (error) {
      if (isShared) this.#note(asAyesError(error).why);
      batch.result.reject(error);
    }
    // The writes of a failed batch are sent again first.
    if (hasCommitted) this.#release(batch);
    else nextTick(() => this.#release(batch));
    return hasCommitted;
  }

  #release(batch: Batch): void {
    for (const key of batch.keys.splice(0)) if (this.#holders.get(key) === batch) this.#holders.delete(key);
    batch.released?.resolve();
  }

  #note(failure: Why | undefined): void {
    if (failure?.code === "overloaded" || failure?.code === "cancelled") return;
    this.#failures = failure ? this.#failures + 1 : 0;
    if (failure?.key !== undefined) this.#hot.keepOutOfBatches(coreKey(failure.key));
    if (failure && (failure.key === undefined || this.#failures > 1))
      this.#suspendedUntil = performance.now() + backoffMs(SUSPENSION, this.#failures);
  }
}

function combined(batch: Batch): Write {
  const { writes, deadline, sender } = batch;
  const [operations, checks]: [Write["operations"], Write["checks"]] = [[], []];
  for (const write of writes) {
    operations.push(...write.operations);
    checks.push(...write.checks);
  }
  const whole: Write = {
    operations,
    checks,
    id: undefined,
    protocol: undefined,
    deadline,
    batchSize: writes.length,
    sender,
  };
  if (writes.some(({ sends }) => sends)) whole.sends = writes.flatMap(({ sends }) => sends ?? []);
  if (writes.some(({ callers }) => callers)) whole.callers = writes.flatMap(({ callers }) => callers ?? []);
  if (!writes.some(({ signal }) => signal)) return whole;
  const [controller, cancelled] = [new AbortController(), deferred<Result>()];
  batch.cancel = () => {
    batch.isCancelled = true;
    controller.abort();
    return Promise.race([cancelled.promise, batch.result.promise]);
  };
  return { ...whole, signal: controller.signal, onCancel: cancelled.resolve };
}

/** What the failure of a batch means for one of its writes. The reason of an abort can concern another write. */
export function failureInBatch({ outcome, txn, why }: Failed, write: Write): Failed {
  const isOfAll = outcome === "unknown" || ["unavailable", "unknown", "broken"].includes(ERRORS[why.code].kind);
  return { outcome, txn: idInBatch(txn, write), why: isOfAll ? why : BATCH_ABORTED };
}
