/**
 * Ends the sagas whose jobs this process has replaced. A replacement does not read the saga in its own commit, because most replaced
 * jobs have none, and the application's own transaction could not end it. One read shortly afterwards serves all replacements instead.
 *
 * If that read fails or never happens, the next start of a child or of the new job ends the saga.
 */

import { Rounds } from "../../../async/background-loop.js";
import type { JobStore, KeyAccess, Located, NewJob } from "../job-store.js";
import { readAll } from "../key-requests.js";
import { isUploadQueue } from "../validation.js";
import { type Head, headKey, internalKindOf, type JobName } from "./layout.js";
import type { Teardowns } from "./teardowns.js";

/** The delays of the checks. A check is repeated while the old job is running, or the application may not have committed. */
const DELAYS_MS = [200, 300, 500, 1000, 2000, 4000, 8000, 15_000, 30_000, 60_000, 120_000, 240_000, 240_000];

type Check = JobName & { dueAt: number; count: number; mayBeUncommitted: boolean };
type Parts = { keys: KeyAccess; store: JobStore; teardowns: Teardowns };

/** A job that is missing proves nothing, because an import can write it after its saga. */
export function wasReplaced({ newest, lease }: Located, sentAt: number): boolean {
  if (!newest || (lease?.sentAt === sentAt && !lease.isCancelled)) return false;
  return newest.sentAt !== sentAt || newest.state === "cancelled";
}

export class Replacements {
  readonly #parts: Parts;
  readonly #checks = new Map<string, Check>();
  readonly #rounds = new Rounds(() => this.#round());
  #checking: Promise<unknown> | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get isBusy(): boolean {
    return this.#checks.size > 0 || this.#checking !== undefined;
  }

  /** Call this when the jobs have been written. */
  note(jobs: readonly NewJob[], mayBeUncommitted = false): void {
    for (const { queue, id, replace } of jobs)
      if (replace && !internalKindOf(id) && !isUploadQueue(queue)) this.#plan({ queue, id, mayBeUncommitted }, 0);
  }

  /** Makes the checks that are due by this time. By default, it makes all. */
  async check(until: number = Number.POSITIVE_INFINITY): Promise<void> {
    const due = [...this.#checks.values()].filter(({ dueAt }) => dueAt <= until);
    for (const check of due) this.#checks.delete(headKey(check));
    const repeat = (): void => {
      for (const check of due) this.#plan(check, check.count + 1);
    };
    const checking = Promise.all([this.#checking, this.#checkAll(due).catch(repeat)]);
    this.#checking = checking;
    await checking;
    if (this.#checking === checking) this.#checking = undefined;
  }

  close(): void {
    void this.#rounds.close();
  }

  #plan(check: Omit<Check, "dueAt" | "count">, count: number): void {
    const delayMs = DELAYS_MS[count];
    const planned = this.#checks.get(headKey(check));
    if (delayMs === undefined || (planned && planned.count < count)) return;
    const dueAt = Math.min(performance.now() + delayMs, planned?.dueAt ?? Number.POSITIVE_INFINITY);
    this.#checks.set(headKey(check), { ...check, count, dueAt });
    if (dueAt !== planned?.dueAt) this.#rounds.wake(delayMs);
  }

  /** It also makes the checks that are almost due, so that a stream of replacements shares its reads. */
  async #round(): Promise<number | undefined> {
    await this.check(performance.now() + (DELAYS_MS[0] ?? 0));
    const nextAt = [...this.#checks.values()].reduce((at, { dueAt }) => Math.min(at, dueAt), Number.POSITIVE_INFINITY);
    return this.#checks.size > 0 ? Math.max(0, nextAt - performance.now()) : undefined;
  }

  async #checkAll(checks: readonly Check[]): Promise<void> {
    const { keys, store, teardowns } = this.#parts;
    const heads = await readAll(keys, checks.map(headKey));
    for (const [index, check] of checks.entries()) {
      const head = heads[index]?.value as Head | undefined;
      if (!head || head.keepMs !== undefined || head.parked) continue;
      const [located = {}] = await store.reader.locate(check.queue, [check.id]);
      if (wasReplaced(located, head.sentAt)) await teardowns.commit((sagas) => sagas.endReplaced(check, head.sentAt));
      else if (check.mayBeUncommitted || located.newest?.sentAt !== head.sentAt) this.#plan(check, check.count + 1);
    }
  }
}
