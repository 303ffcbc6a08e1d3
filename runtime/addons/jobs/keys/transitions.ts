/** Changes the state of jobs within one attempt of a transaction function. */

import type { Value as Encoded } from "../../../../actors/transaction.js";
import { DEDUPLICATION_MS } from "../../../api/limits.js";
import { decodeValue } from "../../../encoding/values.js";
import { needsNotice, noticeOf } from "../failure-notices.js";
import type { ClaimedJob, Ending, KeyAccess, NewJob, Withdrawal } from "../job-store.js";
import { readEncoded, scannerOf } from "../key-requests.js";
import { REFUSED_RESULT } from "../outcomes.js";
import { enterGroup, type KeyTransaction, leaveGroup, updateInGroup } from "./groups.js";
import { forgettingWrites, historyWrites, type Outcome } from "./history.js";
import {
  cancellationKey,
  dataKey,
  failedKey,
  generatedAt,
  indexKey,
  type JobRow,
  type ReplacementRow,
  type RunningRow,
  replacementDataKey,
  replacementKey,
  runningKey,
  sentKey,
  waitingKey,
  withSender,
} from "./layout.js";
import { type Found, JobLookup, type Queued } from "./lookup.js";
import {
  indexed,
  indexWrites,
  inlineData,
  isInline,
  type KeyWrite,
  type LeasedJob,
  leasedJob,
  plainRow,
  requeueWrites,
  rowAfter,
  type StoredJob,
  waitingWrites,
} from "./rows.js";

/** What is left out, step by step, when a transaction is too large: index entries of waiting jobs, then results, then records. */
const OMISSIONS = ["nothing", "index", "result", "record"] as const;
type OptionalWrites = (omitted: (typeof OMISSIONS)[number]) => KeyWrite[];

export class Transitions {
  readonly #t: KeyTransaction;
  readonly #keys: Pick<KeyAccess, "snapshot">;
  /** What a new row has as its `txn`. */
  readonly #txn: true | undefined;
  /** By the index key of their job. A job works without these writes, so a transaction must not fail because of them. */
  readonly #optional = new Map<string, OptionalWrites>();

  constructor(t: KeyTransaction, keys: Pick<KeyAccess, "snapshot" | "isCluster">) {
    this.#txn = keys.isCluster || undefined;
    this.#t = t;
    this.#keys = scannerOf(t, keys);
  }

  /** Must be called last. It makes as many of the optional writes as `hasRoomFor` allows. */
  end(hasRoomFor: (writes: readonly KeyWrite[]) => boolean = () => true): void {
    for (const omitted of OMISSIONS) {
      const writes = [...this.#optional.values()].flatMap((optional) => optional(omitted));
      if (writes.length > 0 && !hasRoomFor(writes)) continue;
      this.#apply(writes);
      return;
    }
  }

  /** Sends a job that has a generated id and no group, which needs no reads. */
  sendPlain(job: NewJob): void {
    this.#wait({ ...job, row: this.#newRow(job) }, true);
  }

  async send(job: NewJob): Promise<void> {
    const { queue, id } = job;
    if (job.isNamed) {
      const earlier = await this.#t.read([dataKey(queue, id), ...(job.replace ? [] : [sentKey(queue, id)])]);
      const isKnown = earlier.some(({ value }) => value !== undefined);
      const isFollower = isKnown && !job.replace && earlier[1]?.value === undefined && (await this.#isOnlyLeased(job));
      job.isDuplicate = isKnown && !job.replace && !isFollower;
      if (job.isDuplicate) return;
      this.#reserveId(job);
      const mayReplace = job.replace && (isKnown || generatedAt(id) !== undefined);
      if ((mayReplace || isFollower) && (await this.#replace(job))) return;
    }
    const { row, isFirst } = await enterGroup(this.#t, queue, { id, row: this.#newRow(job) });
    this.#wait({ queue, id, row }, isFirst);
  }

  /** Whether the id is kept only by a cancelled job whose handler is still running. */
  async #isOnlyLeased({ queue, id }: NewJob): Promise<boolean> {
    // Most such sends are duplicates, whose reads must not count towards the limits of the transaction.
    const [leased, data] = (await this.#keys.snapshot({ keys: [runningKey(queue, id), dataKey(queue, id)] })).entries;
    if (!leased?.value && data?.value !== undefined) return false;
    // If the lease has ended since the data was read, this read notices it, and the transaction is retried.
    const [running, replacement] = await this.#t.read([runningKey(queue, id), replacementKey(queue, id)]);
    return (running?.value as RunningRow | undefined)?.isCancelled === true && !replacement?.value;
  }

  /** While the job is unfinished, its data key keeps the id taken too. */
  #reserveId({ queue, id, replace, deduplicateMs: ttlMs = DEDUPLICATION_MS }: NewJob): void {
    if (ttlMs > 0) this.#t.put(sentKey(queue, id), Date.now() + ttlMs - DEDUPLICATION_MS, { ttlMs });
    else if (replace) this.#t.del(sentKey(queue, id));
  }

  /** Also writes the data, unless the row holds it. */
  #newRow(job: NewJob): JobRow {
    const row = firstRow(job, this.#txn);
    if (isInline(job)) return indexed(job.id, { ...row, data: decodeValue(job.data) });
    this.#t.put(dataKey(job.queue, job.id), decodeValue(job.data));
    return { ...row, isIndexed: true };
  }

  #wait(job: StoredJob, isFirst: boolean): void {
    const { queue, id, row } = job;
    if (isFirst) this.#t.put<JobRow>(waitingKey(queue, id, row), row);
    if (!row.isIndexed) return;
    // A search for a job with inline data does not cover the priorities.
    this.#defer(job, (omitted) => (omitted === "nothing" || row.priority ? indexWrites(job) : []));
  }

  /** Resolves with false if no unfinished job has this id, so that the job is sent like any other. */
  async #replace(job: NewJob): Promise<boolean> {
    const { queue, id } = job;
    const { queued, running, replacement } = await this.#find(queue, id, false);
    if (replacement) {
      const row = replacedRow(replacement, firstRow(job, this.#txn));
      updateInGroup(this.#t, queue, { id, row, isReplacement: true });
      this.#putReplacement(job, { ...row, isFirst: replacement.isFirst });
    } else if (queued) {
      const row = replacedRow(queued.row, firstRow(job, this.#txn));
      this.#t.del(queued.key);
      this.#t.put(dataKey(queue, id), decodeValue(job.data));
      updateInGroup(this.#t, queue, { id, row });
      this.#wait({ queue, id, row }, !queued.isBehind);
    } else if (running) {
      const follower = { id, row: { ...firstRow(job, this.#txn), isIndexed: true }, isReplacement: true };
      const { row, isFirst } = await enterGroup(this.#t, queue, follower);
      this.#putReplacement(job, { ...row, isFirst });
      this.#updateRunning(running, { isReplaced: true });
    } else return false;
    return true;
  }

  #putReplacement({ queue, id, data }: NewJob, row: ReplacementRow): void {
    this.#t.put<ReplacementRow>(replacementKey(queue, id), row);
    this.#t.put(replacementDataKey(queue, id), decodeValue(data));
  }

  #updateRunning({ queue, id, row, lease }: LeasedJob, change: Partial<RunningRow>): void {
    this.#t.put<RunningRow>(runningKey(queue, id), { ...row, ...change, lease });
  }

  /** Ends a lease. Resolves with false if it was not held any more, or if the job was cancelled. */
  async finish(ending: Ending): Promise<boolean> {
    const job = await this.leased(ending.job);
    if (!job) return false;
    const { keepMs } = ending;
    this.#t.del(runningKey(job.queue, job.id));
    if ("cancels" in ending && !job.row.isCancelled && !job.row.isReplaced) this.#t.del(sentKey(job.queue, job.id));
    if (job.row.isCancelled) await this.#leave(job, true);
    else if (ending.kind === "done") await this.#end(job, { state: "done", keepMs, result: ending.result });
    else if (!job.row.isReplaced && !("cancels" in ending)) await this.#requeue(job, ending);
    else await this.#end({ ...job, row: rowAfter(job.row, ending) }, { state: "cancelled", keepMs });
    return !job.row.isCancelled;
  }

  async #requeue(job: LeasedJob, ending: Exclude<Ending, { kind: "done" }>): Promise<void> {
    this.#apply(requeueWrites(job, ending));
    if (needsNotice(ending)) this.sendPlain(noticeOf(ending, await this.#dataOf(job)));
  }

  /** The job with its current row, if it still has this lease. */
  async leased({ queue, id, lease, data }: ClaimedJob): Promise<LeasedJob | undefined> {
    const { value, version } = await this.#t.get<RunningRow>(runningKey(queue, id));
    // A row that this transaction has written has no version, but names its lease.
    const job = value && leasedJob(queue, id, value, version ?? "", data);
    return job?.lease === lease ? job : undefined;
  }

  /** Resolves with whether there was an unfinished job. */
  async cancel(queue: string, id: string, keepMs: number): Promise<boolean> {
    const { queued, running, replacement } = await this.#find(queue, id, true);
    const isRunning = running !== undefined && !running.row.isCancelled;
    // The replacement leaves its group first, so that the end of the older job does not start it.
    const data = replacement && (await this.#dropReplacement(queue, id, replacement));
    if (queued) await this.#cancelQueued(queue, id, queued, keepMs);
    if (isRunning) await this.#cancelRunning(running, keepMs);
    if (replacement)
      this.#record({ queue, id, row: replacement }, { state: "cancelled", keepMs, data: data ?? "null" });
    const isFound = isRunning || (queued ?? replacement) !== undefined;
    if (isFound) this.#t.del(sentKey(queue, id));
    return isFound;
  }

  /** The keys of the jobs, unless one of them is missing, or has been claimed or replaced. The commit checks what this reads. */
  async untouched({ queue, ids, approve }: Withdrawal): Promise<string[] | undefined> {
    const found = await Promise.all(ids.map((id) => this.#find(queue, id, false)));
    const keys = found.flatMap(({ queued }) =>
      queued && queued.row.startedAt === undefined && !queued.row.isReplacing ? queued.key : [],
    );
    if (keys.length < ids.length) return undefined;
    const dataKeys = ids.map((id) => dataKey(queue, id));
    approve?.((await readEncoded(this.#t, dataKeys)).map((data) => data ?? "null"));
    return keys;
  }

  /** For jobs that have no group, and whose ids do not deduplicate. */
  async withdraw(withdrawal: Withdrawal): Promise<void> {
    const { queue, ids, refusal } = withdrawal;
    const keys = await this.untouched(withdrawal);
    if (!keys) throw refusal();
    for (const key of [...keys, ...ids.flatMap((id) => [dataKey(queue, id), indexKey(queue, id)])]) this.#t.del(key);
  }

  /** Deletes the record of a done or cancelled job. Resolves with whether there was one. */
  async forget(queue: string, id: string): Promise<boolean> {
    const { finished } = await this.#find(queue, id, false);
    if (!finished) return false;
    this.#apply(forgettingWrites(queue, finished));
    this.#t.del(sentKey(queue, id));
    return true;
  }

  async #cancelQueued(queue: string, id: string, { key, row, isBehind }: Queued, keepMs: number): Promise<void> {
    this.#t.del(key);
    await this.#end({ queue, id, row }, { state: "cancelled", keepMs }, !isBehind);
  }

  async #cancelRunning(job: LeasedJob, keepMs: number): Promise<void> {
    this.#record(job, { state: "cancelled", keepMs, data: await this.#dataOf(job, keepMs) });
    this.#updateRunning(job, { isCancelled: true, isReplaced: undefined });
    this.#t.del(cancellationKey(job.queue));
  }

  /** Resolves with the data of the replacement. */
  async #dropReplacement(queue: string, id: string, row: ReplacementRow): Promise<Encoded | undefined> {
    const [data] = await readEncoded(this.#t, [replacementDataKey(queue, id)]);
    this.#t.del(replacementKey(queue, id));
    this.#t.del(replacementDataKey(queue, id));
    await leaveGroup(this.#t, queue, row, row.isFirst === true);
    return data;
  }

  /** Makes a delayed job due. Resolves with whether there was one. */
  async wake(queue: string, id: string): Promise<boolean> {
    const { queued } = await this.#find(queue, id, true);
    if (queued?.state !== "waiting" || (queued.row.dueAt ?? 0) <= Date.now()) return false;
    const { dueAt: _, delayedAt: _d, ...row } = queued.row;
    this.#t.del(queued.key);
    updateInGroup(this.#t, queue, { id, row });
    this.#wait({ queue, id, row }, !queued.isBehind);
    return true;
  }

  /** Makes a failed job due. Resolves with whether there was one. */
  async retry(queue: string, id: string): Promise<boolean> {
    const { value } = await this.#t.get<JobRow>(failedKey(queue, id));
    if (!value) return false;
    const { dueAt: _, delayedAt: _d, crashes: _c, isSuspect: _s, ...row } = plainRow(value);
    this.#t.del(failedKey(queue, id));
    this.#apply(waitingWrites({ queue, id, row: { ...row, attempt: 0 } }));
    return true;
  }

  #find(queue: string, id: string, isThorough: boolean): Promise<Found> {
    this.#writeNow(indexKey(queue, id));
    return new JobLookup(this.#t, this.#keys, queue, id).find(isThorough);
  }

  /** Records and removes a job whose row has been deleted. */
  async #end(
    job: StoredJob & { data?: Encoded | undefined },
    outcome: Omit<Outcome, "data">,
    isFirst = true,
  ): Promise<void> {
    this.#record(job, { ...outcome, data: await this.#dataOf(job, outcome.keepMs) });
    await this.#leave(job, isFirst);
  }

  async #dataOf(job: StoredJob & { data?: Encoded | undefined }, keepMs?: number): Promise<Encoded> {
    if (keepMs === 0) return "null";
    return job.data ?? inlineData(job.row) ?? (await readEncoded(this.#t, [dataKey(job.queue, job.id)]))[0] ?? "null";
  }

  #record(job: StoredJob, outcome: Outcome): void {
    this.#defer(job, (omitted) => {
      if (omitted === "record") return historyWrites(job, { ...outcome, keepMs: 0 });
      return historyWrites(
        job,
        omitted === "result" ? { ...outcome, result: outcome.result && REFUSED_RESULT } : outcome,
      );
    });
  }

  /** Deletes the data of a job that has ended, and lets the jobs start that waited for it. */
  async #leave({ queue, id, row }: StoredJob, isFirst: boolean): Promise<void> {
    if (row.data === undefined) this.#t.del(dataKey(queue, id));
    await leaveGroup(this.#t, queue, row, isFirst);
    if (!row.isReplaced) return;
    const [stored, data] = await this.#t.read([replacementKey(queue, id), replacementDataKey(queue, id)]);
    const replacement = stored?.value as ReplacementRow | undefined;
    if (!replacement) return;
    const next = plainRow(withSender(replacement, stored?.version));
    this.#t.del(replacementKey(queue, id));
    this.#t.del(replacementDataKey(queue, id));
    this.#t.put(dataKey(queue, id), data?.value ?? null);
    updateInGroup(this.#t, queue, { id, row: next });
    this.#wait({ queue, id, row: next }, replacement.isFirst === true);
  }

  #defer({ queue, id }: StoredJob, writes: OptionalWrites): void {
    const key = indexKey(queue, id);
    this.#writeNow(key);
    this.#optional.set(key, writes);
  }

  /** Makes the optional writes of a job that changes again in this transaction. */
  #writeNow(key: string): void {
    this.#apply(this.#optional.get(key)?.("nothing") ?? []);
    this.#optional.delete(key);
  }

  #apply(writes: readonly KeyWrite[]): void {
    applyWrites(this.#t, writes);
  }
}

export function applyWrites(t: Pick<KeyTransaction, "put" | "del">, writes: readonly KeyWrite[]): void {
  for (const write of writes) {
    if (write.op !== "put") t.del(write.key);
    else t.put(write.key, write.value as null, write.ttlMs === undefined ? {} : { ttlMs: write.ttlMs });
  }
}

function firstRow(
  { id, isNamed, replace, priority, group, delayMs, at, traceparent, maxAttempts }: NewJob,
  txn: true | undefined,
): JobRow {
  const now = Date.now();
  // Ids never go back in time, so after the clock has stepped back they are ahead of it.
  const sentAt = Math.min(now + 1000, (isNamed ? undefined : generatedAt(id)) ?? now);
  const due = delayMs === undefined ? { dueAt: at } : { dueAt: now + delayMs, delayedAt: now };
  return {
    attempt: 0,
    sentAt,
    ...due,
    priority: priority || undefined,
    group,
    isReplacing: replace || undefined,
    maxAttempts,
    traceparent,
    txn,
  };
}

/** The job gets a later `sentAt`, so that it does not inherit the steps of the job that it replaces. */
function replacedRow({ sentAt, group, place }: JobRow, row: JobRow): JobRow {
  return { ...row, sentAt: Math.max(row.sentAt, sentAt + 1), group, place, isIndexed: true };
}
