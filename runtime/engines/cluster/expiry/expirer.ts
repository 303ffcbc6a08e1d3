/** Removes keys whose time to live is over, by transactions of the cluster. */

import { setTimeout as sleep } from "node:timers/promises";
import { dueAt, EXPIRIES, expiryIn, expiryKey } from "../../../../actors/data/expiry.js";
import { afterKey } from "../../../../actors/data/key-order.js";
import { withExpiry } from "../../../../actors/data/timestamps.js";
import type { Check, Expire, Key, KeyRange, Millis, Operation, TxnId } from "../../../../actors/transaction.js";
import { ERRORS } from "../../../api/error-codes.js";
import { AyesError } from "../../../api/errors.js";
import type { Log } from "../../../api/log.js";
import type { Result } from "../../../api/operations.js";
import { Rounds } from "../../../async/background-loop.js";
import { within } from "../../../async/deadline.js";
import { type LoopHealth, Outages } from "../../../diagnostics/outages.js";
import type { ReadAnswer } from "../../../encoding/results.js";
import type { ReadQuestion } from "../../../validation/reads.js";
import { type Due, DueKeys } from "./due-keys.js";

export type ExpirerOptions = {
  ask(question: ReadQuestion): Promise<ReadAnswer>;
  /** Runs a transaction under a new id. */
  run(transaction: { protocol: undefined; operations: Expire[]; checks: []; deadlineMs: number }): Promise<Result>;
  /** The clock by which keys expire. */
  now(): Millis;
  log?: Log | undefined;
};

/** A transaction that is about to begin. */
type Clearing = { operations: readonly Operation[]; checks: readonly Check[]; deadlineMs: Millis };

/** The shortest pause between two rounds, so that keys which expire close to each other go together. */
const PAUSE_MS = 250;
/** The longest pause: a put with an unknown outcome may commit at any time without notice. */
const LONGEST_PAUSE_MS = 60_000;
/** How long before its end a key is known. */
const AHEAD_MS = 1000;
/** Expiries in one read. */
const PAGE = 10_000;
/** Expiries to know of at a time: they take memory. */
const KNOWN_MOST = 1_000_000;
/** Keys that one transaction removes, unless one of them is locked, and transactions at a time. */
const TOGETHER = 512;
const AT_A_TIME = 3;
const WITHIN_MS = 5000;
/** How long a transaction waits for the removal of its own keys while that fails. */
const CLEAR_MS = 1000;
/** How long the start waits to learn what has expired meanwhile. */
const FIRST_LOOK_MS = 1000;
const LOOK_MS = 10;
const LOOK_AT_CLOCK_MS = 1000;

export class Expirer {
  readonly #options: ExpirerOptions;
  readonly #rounds = new Rounds(() => this.#round());
  readonly #health: LoopHealth;
  readonly due: DueKeys;
  /** By how much the time of the day is ahead of a clock that never jumps. */
  #aheadMs = 0;
  #watch: NodeJS.Timeout | undefined;
  /** Why the latest removal has not committed. */
  #refusal: AyesError | undefined;
  #closed = false;

  constructor(options: ExpirerOptions) {
    this.#options = options;
    this.#health = Outages.inLog(options.log).loop("expired keys cannot be removed");
    this.due = new DueKeys(options.now);
  }

  /** To be called at the start. Resolves when keys that have expired while nothing ran are hidden. */
  async begin(): Promise<void> {
    this.#rounds.wake(PAUSE_MS);
    this.#watch = setInterval(() => this.#lookAtClock(), LOOK_AT_CLOCK_MS).unref();
    // Leave a failure to the first round: no replica may answer yet.
    const found = this.#find().catch(() => undefined);
    await within(FIRST_LOOK_MS, found, { ref: false });
  }

  /** Turns times to live into instants, by the clock that also finds what is due: those of nodes may differ from it. */
  stamp(operations: Operation[]): Operation[] {
    return withExpiry(operations, this.#options.now());
  }

  /** To be called with stamped operations, when a transaction has put something that expires, or may have. */
  note(operations: readonly Operation[], version: TxnId): void {
    const now = this.#options.now();
    for (const operation of operations) {
      if (operation.op !== "put" || operation.expiresAt === undefined) continue;
      const { key, expiresAt: at } = operation;
      if (at <= now + AHEAD_MS && this.due.size < KNOWN_MOST) this.due.add([{ op: "expire", key, at, version }]);
    }
    this.#rounds.wake(PAUSE_MS);
  }

  /**
   * Removes what has expired of the keys of a transaction, which may want them to be absent, or add to them. Undefined when
   * there is none.
   */
  clear({ operations, checks, deadlineMs }: Clearing): Promise<void> | undefined {
    if (this.due.size === 0) return undefined;
    const keys = [...operations, ...checks].flatMap((about) => ("key" in about ? [about.key] : []));
    const due = this.due.over(this.#options.now(), new Set(keys));
    return due.length === 0 ? undefined : this.#insist(due, Math.min(CLEAR_MS, deadlineMs / 2));
  }

  /** Waits until all that is due at the call was removed. Where keys expire all the time, something is always due. */
  async caughtUp(withinMs: Millis): Promise<void> {
    const until = performance.now() + withinMs;
    const now = this.#options.now();
    for (let over = this.due.over(now); over.length > 0; over = this.due.over(now)) {
      for (const due of over) {
        while (this.due.has(due) && performance.now() < until) await sleep(LOOK_MS);
      }
      const left = over.filter((due) => this.due.has(due)).length;
      if (left > 0)
        throw new AyesError("timeout", `${left} keys expired at about the same time and are still being removed`, {
          next: "try again in a moment",
        });
    }
  }

  /** Resolves when no round is under way, and none will begin. */
  async close(): Promise<void> {
    this.#closed = true;
    clearInterval(this.#watch);
    await this.#rounds.close();
  }

  /** Begins a round when the time of the day has jumped, as it does for a machine that slept. */
  #lookAtClock(): void {
    const aheadMs = this.#options.now() - performance.now();
    if (Math.abs(aheadMs - this.#aheadMs) > LOOK_AT_CLOCK_MS) this.#rounds.wake(0);
    this.#aheadMs = aheadMs;
  }

  /** Removes all that is due. What fails is tried again, and is never done twice. */
  async #round(): Promise<Millis> {
    this.due.tidy();
    const startedAt = performance.now();
    this.#refusal = undefined;
    try {
      await this.#find();
      const isWhole = await this.#removeAll(this.due.over(this.#options.now()));
      const restMs = isWhole && this.due.size === 0 ? await this.#restMs() : PAUSE_MS;
      if (isWhole || !this.#refusal) this.#health.reset();
      else this.#health.failed(this.#refusal, startedAt);
      return restMs;
    } catch (error) {
      if (!this.#closed) this.#health.failed(error, startedAt);
      // There is no backoff: a round also finds the keys that reads must hide, and these must not be read after their end.
      return PAUSE_MS;
    }
  }

  /** Looks up all that is due soon, so that nobody reads it after its end. */
  async #find(): Promise<void> {
    let { start, end } = dueAt(this.#options.now() + AHEAD_MS);
    for (let isMore = true; isMore && this.due.size < KNOWN_MOST && !this.#closed; ) {
      const page = await this.#look({ start, end }, PAGE, "committed");
      this.due.add(page.due);
      isMore = page.next !== undefined;
      start = page.next;
    }
  }

  /** How long until the next key expires. The read is linearizable, since one replica may lack a put. */
  async #restMs(): Promise<Millis> {
    const [next] = (await this.#look(EXPIRIES, 1, "linearizable")).due;
    if (!next) return LONGEST_PAUSE_MS;
    return Math.min(Math.max(next.at - this.#options.now() - AHEAD_MS / 2, PAUSE_MS), LONGEST_PAUSE_MS);
  }

  async #look(
    range: KeyRange,
    limit: number,
    consistency: ReadQuestion["consistency"],
  ): Promise<{ due: Due[]; next: Key | undefined }> {
    const ranges = [{ range, limit, reverse: false }];
    const question = { keys: [], ranges, consistency, replica: undefined, deadlineMs: WITHIN_MS };
    const [page] = (await this.#options.ask(question)).pages;
    const entries = page?.entries ?? [];
    const last = page?.more ? entries.at(-1)?.key : undefined;
    const due = entries.map(({ key, stored }) => ({ ...expiryIn(key), version: stored.version }));
    return { due, next: last === undefined ? undefined : afterKey(last) };
  }

  /** Tries again when a removal aborts: it may have met one of many keys, which then aborts for another key. */
  async #insist(due: readonly Due[], withinMs: Millis): Promise<void> {
    const until = performance.now() + withinMs;
    while (!(await this.#removeAll(due.filter((one) => this.due.has(one)))) && performance.now() < until) {
      await sleep(LOOK_MS);
    }
  }

  /** Removes any number of expiries. Those of one key lock it, so they go one transaction after the other. */
  async #removeAll(due: Due[]): Promise<boolean> {
    let isWhole = true;
    const work = async () => {
      while (due.length > 0 && !this.#closed) {
        let end = TOGETHER;
        while (end < due.length && due[end]?.key === due[end - 1]?.key) end += 1;
        const share = due.splice(0, end);
        while (share.length > 0 && !this.#closed) isWhole = (await this.#remove(share.splice(0, TOGETHER))) && isWhole;
      }
    };
    await Promise.all(Array.from({ length: AT_A_TIME }, work));
    return isWhole;
  }

  /** Removes these keys. False when some are still there; a locked key does not keep the others for long. */
  async #remove(due: readonly Due[]): Promise<boolean> {
    // Puts of a key that end in the same millisecond share a row.
    const rows = new Map(due.map(({ key, at }) => [expiryKey(at, key), { op: "expire", key, at } as const]));
    const result = await this.#options.run({
      protocol: undefined,
      operations: [...rows.values()],
      checks: [],
      deadlineMs: WITHIN_MS,
    });
    const { outcome } = result;
    if (outcome === "committed") this.due.remove(due);
    else if (ERRORS[result.why.code].kind !== "conflict") this.#refusal = AyesError.ofResult(result);
    const keys = [...new Set(due.map(({ key }) => key))];
    if (outcome === "committed" || keys.length === 1) return outcome === "committed";
    const middle = due.findIndex(({ key }) => key === keys[Math.ceil(keys.length / 2)]);
    const halves = [due.slice(0, middle), due.slice(middle)];
    return !(await Promise.all(halves.map((half) => this.#remove(half)))).includes(false);
  }
}
