/** Simulated time: an agenda of events. Time jumps to the next event. */

import { partitionPoint } from "../../../actors/collections/partition-point.js";
import type { Millis } from "../../../actors/transaction.js";

type ScheduledEvent = { at: Millis; work: () => void };

export class Agenda {
  now: Millis = 0;
  /** Time that has passed on all clocks without any event. It is no part of `now`, so it costs no steps. */
  skippedMs: Millis = 0;
  /** The next one last. */
  readonly #entries: ScheduledEvent[] = [];

  /** Does `work` at an instant, after everything that was put there before. */
  add(at: Millis, work: () => void): void {
    const entry = { at: Math.max(at, this.now), work };
    this.#entries.splice(
      partitionPoint(this.#entries, (other) => other.at > entry.at),
      0,
      entry,
    );
  }

  after(ms: Millis, work: () => void): void {
    this.add(this.now + ms, work);
  }

  /** Does the next thing. False when there is none, or none before `until`. */
  step(until = Number.POSITIVE_INFINITY): boolean {
    const next = this.#entries.at(-1);
    if (!next || next.at > until) return false;
    this.#entries.pop();
    this.now = next.at;
    next.work();
    return true;
  }
}
