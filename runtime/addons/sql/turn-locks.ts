/**
 * Queues processes at a contended key, with an advisory lock of the database. The lock only saves retries: every commit still checks its
 * reads. It has a connection of its own, so that the function's transaction and its snapshot begin after the wait. A waiter polls
 * for the lock, because a session that waits in the database would occupy a server connection of a pooler.
 */

import { type Backoff, backoffMs } from "../../async/backoff.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { type Deferred, deferred } from "../../async/deferred.js";
import { TURN_MS } from "../../cluster/key-queues/turn-service.js";
import type { TurnLock } from "../../engines/engine.js";
import type { Coordinator } from "../../participants/coordinator.js";
import { keyBranchOf } from "../../participants/sql-branch/key-branch.js";
import type { KeyHome, KeyHomes } from "./key-database.js";
import { LOCKS_MOST } from "./writes.js";

/** For this long, a lock passes from one function of the process to the next, which saves two round trips each time. */
const SHARED_MS = 25;
/** After this deadline, the database ends the session of a frozen process. */
const BRANCH = { deadlineMs: 4 * TURN_MS, isolation: "read committed" } as const;
const MAX_CONNECTIONS = 3;
/** The mean time between two attempts to get a lock that another process holds. */
const POLL_MS = 40;
/** How long the pool may take to show that it has another connection for the function. */
const PROBE_MS = 250;
/** After a failure, functions run without locks for a while. Otherwise a small pool or a frozen rival would delay each of them. */
const BACKOFF: Backoff = { firstMs: 1000, maxMs: 30_000 };

type Lock = { granted: Deferred<boolean>; released: Deferred; users: number; sharedUntil: number };

export class TurnLocks {
  readonly #coordinator: Coordinator;
  readonly #homes: KeyHomes;
  readonly #locks = new Map<string, Lock>();
  readonly #sessions = new Set<Promise<unknown>>();
  /** The most locks next to which the pool has had a free connection. */
  #provenLocks = 0;
  #failures = 0;
  #retryAt = 0;

  constructor(coordinator: Coordinator, homes: KeyHomes) {
    this.#coordinator = coordinator;
    this.#homes = homes;
  }

  take(keys: readonly string[]): TurnLock | undefined {
    const name = JSON.stringify(keys.toSorted());
    const lock = this.#locks.get(name) ?? this.#open(name, keys);
    if (!lock) return undefined;
    lock.users += 1;
    const release = (): void => {
      lock.users -= 1;
      if (performance.now() > lock.sharedUntil) this.#drop(name, lock);
      else setImmediate(() => lock.users === 0 && this.#drop(name, lock));
    };
    return { granted: lock.granted.promise, release };
  }

  async close(): Promise<void> {
    for (const [name, lock] of this.#locks) this.#drop(name, lock);
    await within(TURN_MS, Promise.all(this.#sessions));
  }

  #open(name: string, keys: readonly string[]): Lock | undefined {
    const home = this.#homes.found;
    if (!home?.tables.dialect.turnLocks || home.tables.isSingle || keys.length > LOCKS_MOST) return undefined;
    // A session can outlast its lock, so that the count has room for one that is ending.
    const isFull = this.#locks.size >= MAX_CONNECTIONS || this.#sessions.size > MAX_CONNECTIONS;
    if (isFull || performance.now() < this.#retryAt) return undefined;
    const lock = {
      granted: deferred<boolean>(),
      released: deferred(),
      users: 0,
      sharedUntil: Number.POSITIVE_INFINITY,
    };
    this.#locks.set(name, lock);
    const session = this.#poll(home, keys, lock)
      .catch((error: unknown) => this.#report(home, error))
      .then((hasWorked) => {
        if (!hasWorked) this.#backOff();
        this.#sessions.delete(session);
        this.#drop(name, lock);
      });
    this.#sessions.add(session);
    // A connection can die silently, and the function can still commit over another one.
    void within(2 * TURN_MS, lock.granted.promise).then((answer) => answer === TIMED_OUT && this.#drop(name, lock));
    return lock;
  }

  /** Resolves with whether the lock was granted and released in time. */
  async #poll(home: KeyHome, keys: readonly string[], lock: Lock): Promise<boolean> {
    const until = performance.now() + TURN_MS;
    for (let metRival = false; performance.now() < until; metRival = true) {
      const hasWorked = await this.#hold(home, keys, lock, metRival);
      if (hasWorked !== undefined) return hasWorked;
      const isDropped = (await within(POLL_MS * (0.5 + Math.random()), lock.released.promise)) !== TIMED_OUT;
      if (isDropped) return true;
    }
    return false;
  }

  /** Like `#poll`, for one attempt. Resolves with undefined if another process holds the lock. */
  async #hold(home: KeyHome, keys: readonly string[], lock: Lock, metRival: boolean): Promise<boolean | undefined> {
    const { member, tables } = home;
    const { take = "", release } = tables.dialect.turnLocks?.(keys, await tables.make()) ?? {};
    const branch = await member.asDecider.begin(this.#coordinator.newTxn(), BRANCH);
    try {
      const [[granted] = []] = await keyBranchOf(branch).ask([take]);
      if (granted === null) return false;
      if (Number(granted) !== 1) return undefined;
      const count = this.#locks.size;
      if (count > this.#provenLocks && (await within(PROBE_MS, tables.ask(["select 1 as one"]))) === TIMED_OUT)
        return false;
      this.#provenLocks = Math.max(this.#provenLocks, count);
      lock.sharedUntil = performance.now() + SHARED_MS;
      lock.granted.resolve(metRival);
      return (await within(TURN_MS, lock.released.promise)) !== TIMED_OUT;
    } finally {
      await Promise.resolve(release && keyBranchOf(branch).ask([release])).finally(() => branch.end());
    }
  }

  #drop(name: string, lock: Lock): void {
    if (this.#locks.get(name) === lock) this.#locks.delete(name);
    lock.granted.resolve(false);
    lock.released.resolve();
  }

  /** The function's own statements report an outage. */
  #report({ member: { name } }: KeyHome, error: unknown): false {
    if (!this.#coordinator.explain(name, error)) this.#coordinator.noteTask(name, "queueing at a contended key", error);
    return false;
  }

  #backOff(): void {
    const now = performance.now();
    this.#failures = now > this.#retryAt + BACKOFF.maxMs ? 1 : this.#failures + 1;
    this.#retryAt = now + backoffMs(BACKOFF, this.#failures);
    this.#provenLocks = 0;
  }
}
