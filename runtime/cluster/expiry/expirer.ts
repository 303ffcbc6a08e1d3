/** Removes expired keys in the background, one portion at a time. No read depends on it, because replicas hide expired keys. */

import { dueAt, EXPIRIES, expiryIn, expiryKey, removalId } from "../../../actors/data/expiry.js";
import { afterKey } from "../../../actors/data/key-order.js";
import { lifetimeOf } from "../../../actors/data/operations.js";
import { withExpiry } from "../../../actors/data/timestamps.js";
import type { Expire, Key, KeyRange, Millis, NodeId, Operation, TxnId } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import type { Result } from "../../api/operations.js";
import { Rounds } from "../../async/background-loop.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { Deadline, within } from "../../async/deadline.js";
import { type LoopHealth, Outages } from "../../diagnostics/outages.js";
import { newId } from "../../encoding/ids.js";
import type { ReadAnswer } from "../../encoding/results.js";
import type { ReadQuestion } from "../../validation/reads.js";
import type { ExpiryClock } from "./clock.js";

type Removal = { id: TxnId; protocol: undefined; operations: Expire[]; checks: []; deadline: Deadline };

export type ExpirerOptions = {
  ask(question: ReadQuestion): Promise<ReadAnswer>;
  run(removal: Removal): Promise<Result>;
  clock: ExpiryClock;
  replicas: readonly NodeId[];
  log?: Log | undefined;
};

/** The shortest pause between two rounds, so that keys which expire close to each other go together. */
const PAUSE_MS = 250;
/** The longest pause: a put with an unknown outcome may commit at any time without notice. */
const LONGEST_PAUSE_MS = 60_000;
const BACKOFF: Backoff = { firstMs: PAUSE_MS, maxMs: 30_000 };
/** The most keys in one transaction, and so in memory. */
const PORTION = 1000;
/** The aborts after which a round gives up. It takes about eleven to pass one locked key of a full portion. */
const ABORTS_MOST = 32;
const DEADLINE_MS = 5000;
/** How long the start waits for the replicas to say which expiries they have found passed. */
const START_MS = 5000;
const WATCH_CLOCK_MS = 1000;

export class Expirer {
  readonly #options: ExpirerOptions;
  readonly #rounds = new Rounds(() => this.#round());
  readonly #health: LoopHealth;
  /** Where in the index the next portion begins. It outlasts a round that gives up, so locked keys do not hold up the keys behind them. */
  #cursor: Key | undefined = EXPIRIES.start;
  /** Failed rounds in a row, and when the backoff after the last one ends. */
  #failures = 0;
  #retryAt: Millis = 0;
  /** The date of the last round that found nothing due. */
  #emptyAt: Millis | undefined;
  /** By how much the time of day is ahead of a clock that never jumps. */
  #aheadMs = 0;
  #watch: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(options: ExpirerOptions) {
    this.#options = options;
    this.#health = Outages.inLog(options.log).loop("expired keys cannot be removed");
  }

  /** Resolves when the clock is beyond every expiry that a read of an earlier run has found passed. */
  async begin(): Promise<void> {
    this.#rounds.wake(PAUSE_MS);
    this.#watch = setInterval(() => this.#watchClock(), WATCH_CLOCK_MS).unref();
    await within(START_MS, Promise.all(this.#options.replicas.map((node) => this.#consult(node))), { ref: false });
  }

  /** Ends the backoff, because the removals may have failed for lack of this node. */
  onNodeUp(node: NodeId): void {
    if (this.#watch === undefined || this.#closed) return;
    if (this.#options.replicas.includes(node)) void this.#consult(node);
    if (this.#failures === 0) return;
    this.#retryAt = 0;
    this.#failures = 0;
    this.#rounds.wake(PAUSE_MS);
  }

  /** Turns times to live into instants. The clock rounds down, so they count from the next millisecond and never end early. */
  stamp(operations: Operation[]): Operation[] {
    return withExpiry(operations, this.#options.clock.now() + 1);
  }

  /** Takes the stamped operations of a transaction that has committed, or may have. */
  note(operations: readonly Operation[]): void {
    let first = Number.POSITIVE_INFINITY;
    for (const operation of operations) first = Math.min(first, lifetimeOf(operation).expiresAt ?? first);
    this.#rounds.wake(pauseFor(first - this.#options.clock.now()));
  }

  /** Resolves when no round is under way, and none will begin. */
  async close(): Promise<void> {
    this.#closed = true;
    clearInterval(this.#watch);
    await this.#rounds.close();
  }

  /** EXP4. Any answer of a replica advances the clock. A replica that cannot answer now does so with its first read. */
  async #consult(replica: NodeId): Promise<void> {
    await this.#options
      .ask({ keys: [], consistency: "committed", replica, deadlineMs: START_MS })
      .catch(() => undefined);
  }

  /** Begins a round when the time of day has jumped, as it does for a machine that slept, or when the clock stands still. */
  #watchClock(): void {
    const aheadMs = Date.now() - performance.now();
    const stoodMs = this.#options.clock.now() - Date.now();
    if (Math.max(Math.abs(aheadMs - this.#aheadMs), stoodMs) > WATCH_CLOCK_MS) this.#rounds.wake(0);
    this.#aheadMs = aheadMs;
  }

  /** Resolves with the time until the next round. */
  async #round(): Promise<Millis> {
    const startedAt = performance.now();
    if (startedAt < this.#retryAt) return this.#retryAt - startedAt;
    try {
      const isWhole = await this.#removeDue();
      const pauseMs = isWhole ? await this.#pauseMs() : this.#backOff();
      if (isWhole) this.#failures = 0;
      this.#health.reset();
      return pauseMs;
    } catch (error) {
      if (!this.#closed) this.#health.failed(error, startedAt);
      return this.#backOff();
    }
  }

  #backOff(): Millis {
    this.#failures += 1;
    const delayMs = backoffMs(BACKOFF, this.#failures);
    this.#retryAt = performance.now() + delayMs;
    return delayMs;
  }

  /** Removes the keys that are due. Resolves with false if all its removals met locked keys. Throws any other failure. */
  async #removeDue(): Promise<boolean> {
    const { end } = dueAt(this.#options.clock.now());
    let [limit, aborts, commits] = [PORTION, 0, 0];
    while (!this.#closed && aborts < ABORTS_MOST) {
      const due = await this.#first({ start: this.#cursor, end }, limit, "committed");
      const last = due.at(-1);
      if (!last) {
        this.#cursor = EXPIRIES.start;
        break;
      }
      const isRemoved = await this.#remove(due);
      if (isRemoved || due.length === 1) this.#cursor = afterKey(expiryKey(last.at, last.key));
      limit = isRemoved ? Math.min(PORTION, 2 * limit) : Math.ceil(due.length / 2);
      if (isRemoved) commits += 1;
      else aborts += 1;
    }
    return commits > 0 || aborts === 0;
  }

  /** Resolves with false if a smaller portion may succeed: a key is locked, or the disk has room only for a small transaction. */
  async #remove(operations: Expire[]): Promise<boolean> {
    const id = removalId(newId());
    const result = await this.#options.run({
      id,
      protocol: undefined,
      operations,
      checks: [],
      deadline: new Deadline(DEADLINE_MS),
    });
    if (result.outcome === "committed") return true;
    const { code } = result.why;
    if (code === "conflict" || (code === "disk-full" && operations.length > 1)) return false;
    throw AyesError.ofResult(result);
  }

  /** The time until the next key expires. The read is linearizable, because one replica may lack a put. */
  async #pauseMs(): Promise<Millis> {
    const { clock } = this.#options;
    const date = clock.now();
    const [next] = await this.#first(EXPIRIES, 1, "linearizable");
    const restMs = (next?.at ?? Number.POSITIVE_INFINITY) - date;
    // The clock is released only in a second round, when the other replicas have applied the last removal too.
    if (restMs > 0 && this.#emptyAt === date) clock.release(date);
    this.#emptyAt = restMs > 0 ? date : undefined;
    return clock.now() > Date.now() ? PAUSE_MS : pauseFor(restMs);
  }

  async #first(range: KeyRange, limit: number, consistency: ReadQuestion["consistency"]): Promise<Expire[]> {
    const ranges = [{ range, limit, reverse: false }];
    const question = { keys: [], ranges, consistency, replica: undefined, deadlineMs: DEADLINE_MS };
    const [page] = (await this.#options.ask(question)).pages;
    return (page?.entries ?? []).map(({ key }) => expiryIn(key));
  }
}

function pauseFor(restMs: Millis): Millis {
  return Math.min(Math.max(restMs, PAUSE_MS), LONGEST_PAUSE_MS);
}
