/** The clock of a simulated node. It may be wrong, and may step. */

import type { Millis } from "../../../actors/transaction.js";
import type { Clock } from "../../../runtime/nodes/clock.js";
import type { Agenda } from "./agenda.js";

/** An alarm rings when its instant has certainly come, not a rounding error before. */
const LATE_MS = 0.001;
/** The right time when a run begins: no clock is ever stepped back to before zero. */
const BEGINNING_MS = 1_000_000;

/** The time on a clock that is so far ahead. */
export function shownBy(agenda: Agenda, aheadMs: Millis): Millis {
  return BEGINNING_MS + agenda.now + agenda.skippedMs + aheadMs;
}

export class SimulatedClock implements Clock {
  readonly #agenda: Agenda;
  readonly #skew: () => Millis;
  readonly #turnMs: () => Millis;
  #alarm: { at: Millis; work: () => void } | undefined;

  /** `skew` is how far the clock is ahead, `turnMs` how long the node needs to get to its next turn. */
  constructor(agenda: Agenda, skew: () => Millis, turnMs: () => Millis) {
    this.#agenda = agenda;
    this.#skew = skew;
    this.#turnMs = turnMs;
  }

  now(): Millis {
    return shownBy(this.#agenda, this.#skew());
  }

  soon(work: () => void): void {
    this.#agenda.after(this.#turnMs(), work);
  }

  alarm(at: Millis | undefined, work: () => void): void {
    if (at === this.#alarm?.at) return;
    this.#alarm = at === undefined ? undefined : { at, work };
    this.#arm();
  }

  /** After the clock was stepped. */
  stepped(): void {
    this.#arm();
  }

  #arm(): void {
    const alarm = this.#alarm;
    if (!alarm) return;
    this.#agenda.add(alarm.at - BEGINNING_MS - this.#agenda.skippedMs - this.#skew() + LATE_MS, () => {
      // Replaced, or the clock was stepped back and it is too early.
      if (this.#alarm !== alarm || this.now() < alarm.at) return;
      this.#alarm = undefined;
      alarm.work();
    });
  }
}
