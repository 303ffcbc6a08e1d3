/**
 * Limits the requests that are in the mailboxes of the nodes, or in the queue of a database's pool. The rest of a burst waits here, where
 * giving up costs nothing. Further on, a request that is too late still causes work, and that work makes the following requests late too.
 *
 * A request can also wait for a lock, a person or a node that is down, and must not keep others out meanwhile. So it loses its slot when
 * a later request has been served, or after a fixed time.
 */

import type { Millis } from "../../actors/transaction.js";
import { type Deadline, ServiceTime } from "./deadline.js";

const SLOT_MS = 2000;
const SWEEP_MS = 50;
const MAX_REQUESTS = 10_000;

/** `maxRequests` may wait or be in progress. More are refused at once. */
export type AdmissionOptions = { slotMs?: Millis; maxRequests?: number };

export type Request<T> = {
  send(): Promise<T>;
  /** Is called instead of `send` if too many requests wait, or if this one has waited for too long. */
  refuse(): Promise<T>;
  /** Whether this answer shows that the request has been carried out. */
  isServed(answer: T): boolean;
  /** How many slots the request takes. The default is 1. It is sent as soon as one slot is free, so it can take more than there are. */
  slots?: number;
};

type Slot = { leave(isServed: boolean): void };
type Patience = Pick<Deadline, "patienceMs">;
type Waiting = { deadline: Patience; slots: number; resolve(slot: Slot | undefined): void };

export class Admission {
  readonly #slots: number;
  readonly #slotMs: Millis;
  readonly #maxRequests: number;
  /** When each request that has a slot was admitted, by its number, oldest first. */
  readonly #admitted = new Map<number, { admittedAt: Millis; slots: number }>();
  #taken = 0;
  #waiting: Waiting[] = [];
  #isClosed = false;
  #count = 0;
  #inProgress = 0;
  readonly #service = new ServiceTime();
  #sweeper: NodeJS.Timeout | undefined;

  constructor(slots: number, { slotMs = SLOT_MS, maxRequests = MAX_REQUESTS }: AdmissionOptions = {}) {
    this.#maxRequests = maxRequests;
    this.#slotMs = slotMs;
    this.#slots = slots;
  }

  /** The requests that wait or are in progress. */
  get size(): number {
    return this.#waiting.length + this.#inProgress;
  }

  /** Sends requests in their order, and synchronously while there is room. */
  async run<T>(deadline: Patience, { send, refuse, isServed, slots = 1 }: Request<T>): Promise<T> {
    const entering = this.#enter(deadline, slots);
    const slot = entering instanceof Promise ? await entering : entering;
    if (!slot || this.#isClosed) return refuse();
    try {
      const answer = await send();
      slot.leave(isServed(answer));
      return answer;
    } catch (error) {
      slot.leave(false);
      throw error;
    }
  }

  #enter(deadline: Patience, slots: number): Slot | undefined | Promise<Slot | undefined> {
    if (this.size >= this.#maxRequests) return undefined;
    if (this.#waiting.length === 0 && this.#taken < this.#slots) return this.#admit(slots);
    this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS);
    return new Promise((resolve) => this.#waiting.push({ deadline, slots, resolve }));
  }

  /** Refuses the requests that wait. */
  close(): void {
    this.#isClosed = true;
    for (const { resolve } of this.#waiting.splice(0)) resolve(undefined);
    this.#admitNext();
  }

  #admit(slots: number): Slot {
    const [number, admittedAt] = [++this.#count, performance.now()];
    this.#admitted.set(number, { admittedAt, slots });
    this.#taken += slots;
    this.#inProgress += 1;
    const leave = (isServed: boolean): void => {
      this.#inProgress -= 1;
      this.#service.note(performance.now() - admittedAt);
      if (this.#free(number, slots) && isServed) this.#freeSlots((earlier) => earlier < number);
      if (this.#sweeper) this.#admitNext();
    };
    return { leave };
  }

  /** Returns false if the request has lost its slots earlier. */
  #free(number: number, slots: number): boolean {
    const hasSlots = this.#admitted.delete(number);
    if (hasSlots) this.#taken -= slots;
    return hasSlots;
  }

  #freeSlots(isOver: (number: number, admittedAt: Millis) => boolean): void {
    for (const [number, { admittedAt, slots }] of this.#admitted) {
      if (!isOver(number, admittedAt)) return;
      this.#free(number, slots);
    }
  }

  #admitNext(): void {
    while (this.#waiting.length > 0 && this.#taken < this.#slots) {
      const next = this.#waiting.shift() as Waiting;
      next.resolve(this.#isTooLate(next) ? undefined : this.#admit(next.slots));
    }
    if (this.#waiting.length > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  #isTooLate({ deadline }: Waiting): boolean {
    return deadline.patienceMs(this.#service.ms) <= 0;
  }

  #sweep(): void {
    const now = performance.now();
    this.#freeSlots((_, admittedAt) => now - admittedAt >= this.#slotMs);
    for (const waiting of this.#waiting.splice(0)) {
      if (this.#isTooLate(waiting)) waiting.resolve(undefined);
      else this.#waiting.push(waiting);
    }
    this.#admitNext();
  }
}
