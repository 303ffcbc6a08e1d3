/**
 * Limits the requests that are in the mailboxes of the nodes. The rest of a burst waits here, where giving up costs nothing. In a mailbox,
 * a request that is too late is still prepared, aborted and asked about, and that work makes the following requests late too.
 *
 * A request can also wait for a lock, a person or a node that is down, and must not keep others out meanwhile. So it loses its slot when
 * a later request has been served, or after a fixed time.
 */

import type { Millis, TxnId } from "../../../../actors/transaction.js";
import type { Result } from "../../../api/operations.js";
import { notBegun } from "../../../encoding/results.js";

/** As many transactions as a node takes in one turn. */
export const WRITE_SLOTS = 512;
const SLOT_MS = 2000;
const SWEEP_MS = 50;
/** Requests that may wait or be in progress. More are refused at once. */
const MAX_REQUESTS = 10_000;

export type Request<T> = {
  /** `leftMs` is what remains of the deadline. */
  send(leftMs: Millis): Promise<T>;
  /** Is called instead of `send` if too many requests wait, or if this one has waited for too long. */
  refuse(): Promise<T>;
  /** Whether this answer shows that the nodes have carried out the request. */
  isServed(answer: T): boolean;
};

type Slot = { leftMs: Millis; leave(isServed: boolean): void };
type Waiting = { deadlineMs: Millis; until: Millis; resolve(slot: Slot | undefined): void };

export class Admission {
  readonly #slots: number;
  readonly #slotMs: Millis;
  /** When each request that has a slot was admitted, by its number, oldest first. */
  readonly #admitted = new Map<number, Millis>();
  #waiting: Waiting[] = [];
  #isClosed = false;
  #count = 0;
  #inProgress = 0;
  /** How long the latest request took that was served. */
  #latencyMs = 0;
  #sweeper: NodeJS.Timeout | undefined;

  constructor(slots: number, slotMs: Millis = SLOT_MS) {
    this.#slotMs = slotMs;
    this.#slots = slots;
  }

  /** The requests that wait or are in progress. */
  get size(): number {
    return this.#waiting.length + this.#inProgress;
  }

  /** Sends requests in their order, and synchronously while there is room. */
  async run<T>(deadlineMs: Millis, { send, refuse, isServed }: Request<T>): Promise<T> {
    const entering = this.#enter(deadlineMs);
    const slot = entering instanceof Promise ? await entering : entering;
    if (!slot || this.#isClosed) return refuse();
    try {
      const answer = await send(slot.leftMs);
      slot.leave(isServed(answer));
      return answer;
    } catch (error) {
      slot.leave(false);
      throw error;
    }
  }

  commit(txn: TxnId, deadlineMs: Millis, send: Request<Result>["send"]): Promise<Result> {
    const refuse = (): Promise<Result> => notBegun(txn, "overloaded");
    return this.run(deadlineMs, { send, refuse, isServed: ({ outcome }) => outcome === "committed" });
  }

  #enter(deadlineMs: Millis): Slot | undefined | Promise<Slot | undefined> {
    if (this.size >= MAX_REQUESTS) return undefined;
    if (this.#waiting.length === 0 && this.#admitted.size < this.#slots) return this.#admit(deadlineMs);
    this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS);
    return new Promise((resolve) => this.#waiting.push({ deadlineMs, until: performance.now() + deadlineMs, resolve }));
  }

  /** Refuses the requests that wait. */
  close(): void {
    this.#isClosed = true;
    for (const { resolve } of this.#waiting.splice(0)) resolve(undefined);
    this.#admitNext();
  }

  #admit(leftMs: Millis): Slot {
    const [number, admittedAt] = [++this.#count, performance.now()];
    this.#admitted.set(number, admittedAt);
    this.#inProgress += 1;
    const leave = (isServed: boolean): void => {
      this.#inProgress -= 1;
      if (this.#admitted.delete(number) && isServed) {
        this.#latencyMs = performance.now() - admittedAt;
        this.#freeSlots((earlier) => earlier < number);
      }
      if (this.#sweeper) this.#admitNext();
    };
    return { leftMs, leave };
  }

  #freeSlots(isOver: (number: number, admittedAt: Millis) => boolean): void {
    for (const [number, admittedAt] of this.#admitted) {
      if (!isOver(number, admittedAt)) return;
      this.#admitted.delete(number);
    }
  }

  #admitNext(): void {
    const now = performance.now();
    while (this.#waiting.length > 0 && this.#admitted.size < this.#slots) {
      const next = this.#waiting.shift() as Waiting;
      next.resolve(this.#isTooLate(next, now) ? undefined : this.#admit(Math.ceil(next.until - now)));
    }
    if (this.#waiting.length > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  /** A request that would time out at the nodes is refused instead. */
  #isTooLate({ deadlineMs, until }: Waiting, now: Millis): boolean {
    return until - now <= Math.min(this.#latencyMs, deadlineMs / 2);
  }

  #sweep(): void {
    const now = performance.now();
    this.#freeSlots((_, admittedAt) => now - admittedAt >= this.#slotMs);
    for (const waiting of this.#waiting) if (this.#isTooLate(waiting, now)) waiting.resolve(undefined);
    this.#waiting = this.#waiting.filter((waiting) => !this.#isTooLate(waiting, now));
    this.#admitNext();
  }
}
