/** Clocks: the time, one alarm, and "as soon as the mailbox has filled". */

import { performance } from "node:perf_hooks";
import type { Millis } from "../../actors/transaction.js";

export interface Clock {
  /** For all that is waited for: it only runs forward. */
  now(): Millis;
  /** How far the time of the day has gone from `now`. What is kept or shown goes by it: `dateBy`. */
  readonly stepMs?: Millis;
  /** Runs `work` once all that is already on its way has arrived. */
  soon(work: () => void): void;
  /** Sets the one alarm in place of the last; `undefined` cancels it. An instant that has passed rings at once. */
  alarm(at: Millis | undefined, work: () => void): void;
}

const TIME_ORIGIN = performance.timeOrigin;
const LONGEST_MS = 2 ** 31 - 1;
/** A smaller difference between the two clocks is none. */
const STEP_LEAST_MS = 1000;

/** The time of the day. */
export function dateBy(clock: Clock): Millis {
  return clock.now() + (clock.stepMs ?? 0);
}

/** The machine's time at the start of the program, and what has passed since. */
export class SystemClock implements Clock {
  #timer: NodeJS.Timeout | undefined;
  #timerAt: Millis = Number.POSITIVE_INFINITY;
  #alarm: { at: Millis; work: () => void } | undefined;

  now(): Millis {
    return TIME_ORIGIN + performance.now();
  }

  get stepMs(): Millis {
    const stepMs = Math.round(Date.now() - this.now());
    return Math.abs(stepMs) < STEP_LEAST_MS ? 0 : stepMs;
  }

  soon(work: () => void): void {
    setImmediate(work);
  }

  /** Nearly every turn postpones the alarm. The timer then keeps running, and is set again when it fires. */
  alarm(at: Millis | undefined, work: () => void): void {
    this.#alarm = at === undefined ? undefined : { at, work };
    if (at === undefined || at < this.#timerAt) this.#setTimer(at);
  }

  #setTimer(at: Millis | undefined): void {
    clearTimeout(this.#timer);
    this.#timerAt = at ?? Number.POSITIVE_INFINITY;
    if (at === undefined) return;
    this.#timer = setTimeout(() => this.#ring(), Math.min(Math.max(at - this.now(), 0) + 1, LONGEST_MS));
  }

  #ring(): void {
    const alarm = this.#alarm;
    if (alarm && alarm.at > this.#timerAt) return this.#setTimer(alarm.at);
    this.#timerAt = Number.POSITIVE_INFINITY;
    alarm?.work();
  }
}

/**
 * A clock that can be paused while a person steps through a transaction. It goes on from there, and catches up when no
 * alarm is set.
 */
export class PausableClock implements Clock {
  readonly #clock: Clock;
  /** How far the clock is behind. After `skip` it can be ahead, and then it stays ahead, because it never runs backwards. */
  #lostMs = 0;
  #pausedAt: Millis | undefined;
  #alarm: { at: Millis | undefined; work: () => void } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  now(): Millis {
    return this.#pausedAt ?? this.#clock.now() - this.#lostMs;
  }

  /** The time of the day goes on while this clock stands. */
  get stepMs(): Millis {
    const behindMs = this.#pausedAt === undefined ? this.#lostMs : this.#clock.now() - this.#pausedAt;
    return (this.#clock.stepMs ?? 0) + behindMs;
  }

  soon(work: () => void): void {
    this.#clock.soon(work);
  }

  /** While paused, only an alarm that was due already rings. Without an alarm it may jump: no deadline would pass by that. */
  alarm(at: Millis | undefined, work: () => void): void {
    this.#alarm = { at, work };
    if (at === undefined && this.#pausedAt === undefined) this.#lostMs = Math.min(0, this.#lostMs);
    const rings = at !== undefined && at <= (this.#pausedAt ?? at);
    this.#clock.alarm(rings ? at + this.#lostMs : undefined, work);
  }

  /** Moves a paused clock forward. The caller runs what has become due. */
  skip(ms: Millis): void {
    if (this.#pausedAt !== undefined) this.#pausedAt += ms;
  }

  /** Pauses or resumes it. */
  pause(paused: boolean): void {
    if (paused === (this.#pausedAt !== undefined)) return;
    if (paused) this.#pausedAt = this.now();
    else {
      this.#lostMs = this.#clock.now() - this.now();
      this.#pausedAt = undefined;
    }
    if (this.#alarm) this.alarm(this.#alarm.at, this.#alarm.work);
  }
}
