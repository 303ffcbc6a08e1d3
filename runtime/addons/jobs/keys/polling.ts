/** Finds the jobs of a queue that are due. It reads only the first jobs of each range, however many wait. */

import { AyesError } from "../../../api/errors.js";
import { LIMITS } from "../../../api/limits.js";
import type { Entry, ScanPage } from "../../../api/reads.js";
import type { KeyCheck } from "../../../api/store.js";
import type { KeyAccess } from "../job-store.js";
import { chunksOf } from "../key-requests.js";
import { ClockCheck } from "./clock-check.js";
import { allOf, idIn, type JobRow, laterOf, pauseKey, rankedKey, readyOf, SCHEDULE, withSender } from "./layout.js";
import { del, put } from "./rows.js";

/** During a backlog, a poll starts from the front this often, in case a notification was lost. */
const FRONT_MS = 1000;
/** As many moves fit into a transaction of etcd. */
const RANKED_PER_COMMIT = 40;
/** The most pages of due jobs that one poll ranks. */
const RANKED_PAGES = 10;
/** No notification tells that a queue was resumed. */
const PAUSED_MS = 500;

export type WaitingJob = { key: string; version: string; id: string; row: JobRow };

/** `due` is in the order of claims. `hasMore` is set if more jobs may be due, and `nextAt` is when the next delayed job is. */
export type Poll = { due: WaitingJob[]; hasMore: boolean; nextAt: number };

export class Poller {
  readonly #keys: KeyAccess;
  readonly #queue: string;
  readonly #clockCheck = new ClockCheck();
  /** Where the next scan for ready jobs starts during a backlog, because an index may still hold the deleted keys before it. */
  #cursor: string | undefined;
  /** The first key that a notification has reported since the latest poll began. */
  #notified: string | undefined;
  #frontAt = 0;
  /** Since when each scan has found due jobs to rank. */
  #backlogSince: number | undefined;
  /** Whether the queue has jobs with a priority. Without them, one scan for a single key is all that priorities cost. */
  hasPriorities = false;

  constructor(keys: KeyAccess, queue: string) {
    this.#keys = keys;
    this.#queue = queue;
  }

  /** Notes a new waiting key. Without a key, any job may be new. */
  notify(key: string = readyOf(this.#queue).start): void {
    if (this.#notified === undefined || key < this.#notified) this.#notified = key;
    if (key.startsWith(allOf("waiting", this.#queue, "priority"))) this.hasPriorities = true;
  }

  /** `isNotified` is set if `notify` is being called. */
  async poll(wanted: number, allowsSuspects: boolean, isNotified: boolean): Promise<Poll> {
    for (let limit = wanted, rankings = 0; ;) {
      const start = this.#start(isNotified);
      const { unranked, ...poll } = await this.#scan(limit, start);
      const due = poll.due.filter(({ row }) => allowsSuspects || !row.isSuspect);
      const isWithheld = this.#noteBacklog(unranked);
      if (unranked.length > 0 && rankings++ < RANKED_PAGES) {
        await this.#rank(unranked);
        limit = Math.max(limit, RANKED_PER_COMMIT);
      } else if (isWithheld) return { ...poll, due: [] };
      else if (due.length > 0) return { ...poll, due };
      else if (start !== undefined) this.#cursor = undefined;
      else if (poll.hasMore && limit < LIMITS.pageEntries) limit = Math.min(LIMITS.pageEntries, 4 * limit);
      else return { ...poll, due, hasMore: false };
    }
  }

  /**
   * Returns whether claims must wait, because the most urgent job may not be ranked yet. Jobs that became due after the backlog was
   * noticed do not count, or fast senders could keep every job from running.
   */
  #noteBacklog([oldest]: readonly WaitingJob[]): boolean {
    const since = this.#backlogSince ?? Date.now();
    this.#backlogSince = oldest && since;
    return oldest !== undefined && (oldest.row.dueAt ?? oldest.row.sentAt) <= since;
  }

  #start(isNotified: boolean): string | undefined {
    const [cursor, notified] = [this.#cursor, this.#notified];
    this.#notified = undefined;
    if (isNotified && cursor !== undefined && performance.now() - this.#frontAt < FRONT_MS) {
      return notified !== undefined && notified < cursor ? notified : cursor;
    }
    this.#frontAt = performance.now();
    return undefined;
  }

  /** `unranked` has the delayed jobs with a priority if a whole page of them is due, so that a more urgent job may follow. */
  async #scan(limit: number, start: string | undefined): Promise<Poll & { unranked: WaitingJob[] }> {
    const [ready, later, ranked, rankedLater] = await this.#pages(limit, start);
    if (!ready) return { due: [], hasMore: false, nextAt: Date.now() + PAUSED_MS, unranked: [] };
    this.#cursor = ready?.next && ready.entries[0] ? String(ready.entries[0].key) : undefined;
    const now = Date.now();
    const [plain, prioritized] = [jobsIn(later), jobsIn(rankedLater)];
    const delayed = [...plain, ...prioritized];
    const times = this.#clockCheck.dueTimes(delayed, now);
    const overdue = new Set(delayed.filter((_, index) => (times[index] ?? 0) <= now));
    const continues = (page: ScanPage | undefined, jobs: readonly WaitingJob[]): boolean =>
      page?.next !== undefined && jobs.every((job) => overdue.has(job));
    const unranked = continues(rankedLater, prioritized) ? prioritized : [];
    const hasMore = ready?.next !== undefined || ranked?.next !== undefined || continues(later, plain);
    const due = [...jobsIn(ready), ...jobsIn(ranked), ...overdue].sort(byUrgency);
    return {
      // Beyond the length of a page, a job of another range may come first.
      due: hasMore ? due.slice(0, limit) : due,
      hasMore: hasMore || unranked.length > 0,
      nextAt: Math.min(...times.filter((time) => time > now)),
      unranked,
    };
  }

  /** A paused queue has no pages. */
  async #pages(limit: number, start: string | undefined): Promise<ScanPage[]> {
    const queue = this.#queue;
    const { hasPriorities } = this;
    const ready = readyOf(queue);
    const priorities = hasPriorities
      ? ["now", "then"].map((part) => ({ prefix: allOf("waiting", queue, "priority", part), limit }))
      : [{ prefix: allOf("waiting", queue, "priority"), limit: 1, values: false }];
    // The placeholder of a schedule may take one entry.
    const later = { ...laterOf(queue), limit: Math.min(limit + 1, LIMITS.pageEntries) };
    const {
      entries: [pause],
      pages,
    } = await this.#keys.snapshot({
      keys: [pauseKey(queue)],
      scans: [{ ...ready, start: start ?? ready.start, limit }, later, ...priorities],
    });
    if (pause?.value !== undefined) return [];
    this.hasPriorities = pages.slice(2).some(({ entries }) => entries.length > 0);
    return this.hasPriorities && !hasPriorities ? this.#pages(limit, start) : pages;
  }

  /** Moves due jobs to the range that sorts by priority. A conflict means that another worker was first. */
  async #rank(jobs: readonly WaitingJob[]): Promise<void> {
    for (const some of chunksOf(jobs, RANKED_PER_COMMIT)) {
      const writes = some.flatMap(({ key, id, row }) => [del(key), put(rankedKey(this.#queue, id, row), row)]);
      const result = await this.#keys.transact(writes, { checks: some.map(unchanged) });
      const error = result.outcome === "committed" ? undefined : AyesError.ofResult(result);
      if (error && error.kind !== "conflict") throw error;
    }
  }
}

export function unchanged({ key, version }: WaitingJob): KeyCheck {
  return { key, is: "version", version };
}

export function byUrgency({ row: left }: { row: JobRow }, { row: right }: { row: JobRow }): number {
  return (right.priority ?? 0) - (left.priority ?? 0) || (left.dueAt ?? left.sentAt) - (right.dueAt ?? right.sentAt);
}

function jobsIn(page: ScanPage | undefined): WaitingJob[] {
  return (page?.entries ?? []).map(waitingJob).filter(({ id }) => id !== SCHEDULE);
}

export function waitingJob({ key, value, version }: Entry<unknown>): WaitingJob {
  return { key: String(key), version, id: idIn(key), row: withSender(value as JobRow, version) };
}
