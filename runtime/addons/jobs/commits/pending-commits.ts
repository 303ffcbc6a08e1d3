/**
 * Keeps a job from starting while a database of its transaction is still prepared. Such a transaction writes a hidden key with the names of
 * those databases, and its process deletes the key after the second phase. After a crash, any process that has the databases does that.
 * A worker only reads the key, so it needs none of them. The transaction of a job with a group or a limit also names its turn in that key,
 * so that the jobs which have waited for it see its rows.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { Rounds } from "../../../async/background-loop.js";
import { TIMED_OUT, within } from "../../../async/deadline.js";
import { type Deferred, deferred } from "../../../async/deferred.js";
import { SharedRuns } from "../../../async/shared-runs.js";
import { hiddenKey } from "../../../encoding/hidden-keys.js";
import type { Branches } from "../../../participants/branches.js";
import type { Coordinator } from "../../../participants/coordinator.js";
import type { ClaimedJob, Ending, JobChange, JobTransaction, KeyAccess } from "../job-store.js";
import { needsLease } from "../job-store.js";
import { BATCH_SIZE, commit, entriesOf, inBatches, readAll } from "../key-requests.js";
import type { Policy } from "../policy.js";
import type { JobReports } from "../reports.js";
import { transactionsOf } from "./origin.js";

/** How long a claim waits before it hands its job back, and how long that job is then delayed. */
const WAIT_MS = 2000;
const DELAY = { leastMs: 500, mostMs: 10_000 };
/** How often a process with participants checks for keys that others have left behind. */
const SCAN_MS = 2000;
const ANSWER_MS = 5000;
/** How long opening and closing wait for a scan. */
const BRIEF_MS = 3000;

/** Without `group`, the turn concerns the whole queue. */
type Turn = { queue: string; group?: string | undefined };
type Pending = { txn: string; databases: string[]; at: number; turn?: Turn | undefined };
/** A job from keys has its row. A job from a table has the group itself. */
type Claimed = ClaimedJob & { row?: { group?: string | undefined }; group?: string | undefined };
type Limits = Pick<Policy, "globalConcurrency">;

/** The participants that commit after the jobs of this transaction have become visible. */
function lateDatabases(branches: Branches | undefined): string[] {
  return branches?.voters.filter((name) => name !== branches.coordinator.keyHolder?.name) ?? [];
}

export function pendingTxn(branches: Branches | undefined): string | undefined {
  return lateDatabases(branches).length > 0 ? branches?.txn : undefined;
}

export class PendingCommits {
  readonly #keys: KeyAccess;
  readonly #reports: JobReports;
  readonly #deleting: Rounds;
  #scanning: Rounds | undefined;
  #participants: Coordinator | undefined;
  #firstScan: Promise<unknown> | undefined;
  /** The transactions of this process that have committed everywhere, until their keys are deleted. */
  readonly #finished = new Map<string, Deferred | undefined>();
  /** The transactions that the previous scan has found. Newer ones are left to their own processes. */
  #found = new Set<string>();
  /** Whether recovery in this process may commit a transaction that has a key. */
  #mayRecover = false;
  readonly #turns = new WeakMap<ClaimedJob, Turn>();
  /** The jobs that start together share one scan. */
  readonly #pending = new SharedRuns(() => this.#readPending());

  constructor(keys: KeyAccess, reports: JobReports) {
    this.#keys = keys;
    this.#reports = reports;
    this.#deleting = this.#loop(() => this.#deleteFinished());
  }

  /** Whether the job may have waited for another job that commits in several databases. Without such a database, no job pays for the check. */
  takesTurns({ row, group = row?.group }: Claimed, { globalConcurrency }: Limits): boolean {
    if (!this.#participants || (group === undefined && globalConcurrency === undefined)) return false;
    const { members, keyHolder } = this.#participants;
    return members.some((member) => member.decides !== true && member !== keyHolder);
  }

  /** The turn of the job that these changes commit under its lease, if other jobs wait for that job. */
  turnIn(changes: readonly JobChange[]): Turn | undefined {
    return changes.flatMap((change) => (needsLease(change) && this.#turns.get(change.job)) || [])[0];
  }

  /** Call this before a transaction with jobs commits. */
  add(t: JobTransaction, branches: Branches, sendsJobs: boolean, turn: Turn | undefined): void {
    const { txn } = branches;
    t.put<Pending>(keyOf(txn), { txn, databases: lateDatabases(branches), at: Date.now(), turn });
    t.afterAttempt?.(() => {
      this.#mayRecover ||= !branches.isCommitted;
      if (!branches.isCommitted) return;
      this.#finished.set(txn, sendsJobs ? deferred() : undefined);
      this.#deleting.wake(0);
    });
  }

  /** A sender waits for the deletion of its key, because it may exit right after the commit, and its workers may lack the databases. */
  deletionOf(branches: Branches | undefined): Promise<unknown> | undefined {
    const deleted = branches && this.#finished.get(branches.txn);
    return deleted && within(Math.min(ANSWER_MS, branches.leftMs), deleted.promise);
  }

  /** Resolves with undefined when the job may start, or with an ending that delays it without using an attempt. */
  async refusalOf(job: ClaimedJob, keepMs: number, limits?: Limits): Promise<Ending | undefined> {
    const earlier = limits && this.takesTurns(job, limits) ? await this.#takeTurn(job, limits) : [];
    const txns = [...transactionsOf(job), ...earlier.map(({ txn }) => txn)];
    // A job waits in its slot only for a recent transaction, so that a backlog of such jobs does not hold up the queue.
    const ageMs = Math.min(job.startedAt - job.sentAt, ...earlier.map(({ at }) => Date.now() - at));
    const waitMs = Math.min(WAIT_MS, job.leaseMs / 4);
    const until = performance.now() + (ageMs > WAIT_MS ? 0 : waitMs);
    if (await this.wait(job, txns, () => performance.now() < until)) return undefined;
    if (this.#participants) {
      // A script that drains a queue ends before the periodic scans, which report the failures, have confirmed anything.
      this.#firstScan ??= within(waitMs, this.#scan(this.#participants, true)).catch(() => undefined);
      await this.#firstScan;
      if (await this.wait(job, txns, () => false)) return undefined;
    }
    const delayMs = Math.round(Math.min(DELAY.mostMs, Math.max(DELAY.leastMs, ageMs / 4)));
    return { kind: "released", job, keepMs, delayMs, isUnstarted: true };
  }

  /** Notes the turn of the job, and resolves with the transactions of the earlier jobs in that turn. */
  async #takeTurn(job: Claimed, { globalConcurrency }: Limits): Promise<Pending[]> {
    const all = await this.#pending.run();
    const group = globalConcurrency ? undefined : (job.row ?? job).group;
    this.#turns.set(job, { queue: job.queue, group });
    return all.filter(({ turn }) => turn?.queue === job.queue && (!group || !turn.group || turn.group === group));
  }

  /** Resolves with true when these transactions have committed everywhere, or with false when `mayWait` returns false before that. */
  async wait(job: ClaimedJob, txns: readonly string[], mayWait: () => boolean): Promise<boolean> {
    for (let backoffMs = 2; ; backoffMs = Math.min(200, 2 * backoffMs)) {
      const stored = await readAll(this.#keys, txns.filter((txn) => !this.#finished.has(txn)).map(keyOf));
      const pending = stored.find(({ value }) => value !== undefined)?.value as Pending | undefined;
      if (pending && Date.now() - pending.at > ANSWER_MS) this.#reports.pendingCommit(job, pending);
      if (!pending || !mayWait()) return !pending;
      await sleep(backoffMs);
    }
  }

  /** Starts to check for the keys of transactions that a crash or an outage has left to recovery. */
  recoverWith(participants: Coordinator): void {
    this.#participants = participants;
    this.#scanning = this.#loop(() => this.#scan(participants), SCAN_MS);
    this.#scanning.wake(SCAN_MS);
  }

  /** Call this before the application gets its client. A script can exit before the periodic scans, which report the failures. */
  async confirmLeftovers(): Promise<void> {
    if (this.#participants) await within(BRIEF_MS, this.#scan(this.#participants, true)).catch(() => undefined);
  }

  /** Stops waiting for the selected databases, and resolves with their names. It passes over the databases that this process has joined. */
  async release(txn: string, isRemoved: (database: string) => boolean): Promise<string[]> {
    const { members = [], keyHolder, defaultDecider } = this.#participants ?? {};
    if (defaultDecider && !keyHolder) return [];
    const pending = (await this.#keys.read([keyOf(txn)]))[0]?.value as Pending | undefined;
    const removed = pending?.databases.filter((name) => isRemoved(name) && !members.some((one) => one.name === name));
    for (const name of removed ?? []) await this.#confirm(txn, name);
    return removed ?? [];
  }

  /** Returns undefined if no key is left to delete. */
  close(): Promise<unknown> | undefined {
    void this.#scanning?.close();
    const closing = this.#deleting.close();
    if (this.#finished.size === 0 && !this.#mayRecover) return undefined;
    const recovery = this.#mayRecover ? this.#participants?.look() : undefined;
    // After a failure, the scan of another process deletes the keys.
    return Promise.allSettled([
      within(
        ANSWER_MS,
        closing.then(() => this.#deleteFinished()),
      ),
      recovery &&
        within(
          BRIEF_MS,
          recovery.then(() => this.confirmLeftovers()),
        ),
    ]);
  }

  #loop(work: () => Promise<void>, intervalMs?: number): Rounds {
    const health = this.#reports.outages.loop("the jobs of transactions with several databases may be delayed");
    return new Rounds(() =>
      work().then(
        () => {
          health.reset();
          return intervalMs;
        },
        // Without a known key, the application may have no jobs at all. A worker reports each queue that does wait.
        (error: unknown) => (this.#found.size + this.#finished.size > 0 ? health.failed(error) : intervalMs),
      ),
    );
  }

  #deleteFinished(): Promise<void> {
    return inBatches([...this.#finished.keys()], BATCH_SIZE, async (txns) => {
      await commit(this.#keys, (t) => void txns.map((txn) => t.del(keyOf(txn))));
      for (const txn of txns) {
        this.#finished.get(txn)?.resolve();
        this.#finished.delete(txn);
      }
    });
  }

  /** A key exists only after the decision to commit, so a database that no longer lists its transaction as prepared has committed. */
  async #scan({ members, keyHolder, defaultDecider }: Coordinator, includesNew = false): Promise<void> {
    const voters = members.filter((member) => member.decides === false && member !== keyHolder);
    // A read must not create the tables for keys in an application that has none.
    if (voters.length === 0 || (defaultDecider && !keyHolder)) return;
    const all = await this.#readPending();
    const left = all.filter(({ txn }) => includesNew || this.#found.has(txn));
    this.#found = new Set(all.map(({ txn }) => txn));
    for (const { name, asParticipant } of voters) {
      const own = left.filter(({ databases }) => databases.includes(name));
      // Recovery reports a database that does not respond.
      const prepared = own.length > 0 && (await within(ANSWER_MS, asParticipant.prepared()).catch(() => undefined));
      if (!prepared || prepared === TIMED_OUT) continue;
      for (const { txn } of own) {
        if (prepared.some((branch) => branch.txn === txn)) this.#mayRecover = true;
        else await this.#confirm(txn, name);
      }
    }
  }

  async #readPending(): Promise<Pending[]> {
    const all: Pending[] = [];
    for await (const { value } of entriesOf<Pending>(this.#keys, { prefix: hiddenKey(["committing"]) }))
      all.push(value);
    return all;
  }

  #confirm(txn: string, database: string): Promise<void> {
    return commit(this.#keys, async (t) => {
      const { value } = await t.get<Pending>(keyOf(txn));
      const databases = value?.databases.filter((name) => name !== database) ?? [];
      if (value && databases.length > 0) t.put<Pending>(keyOf(txn), { ...value, databases });
      else t.del(keyOf(txn));
    });
  }
}

function keyOf(txn: string): string {
  return hiddenKey(["committing", txn]);
}
