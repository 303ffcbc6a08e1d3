/** Decides which idle worker to wake. All members claim on the same terms, so one of them can claim a job if any can. */

import { BATCH_SIZE } from "../../key-requests.js";
import { IDLE_POLL_MS } from "../claiming.js";
import type { Subscriber } from "./notifications.js";

/** How long a woken worker has for its claim before others are woken too. Waking too many costs only empty answers. */
const PATIENCE_MS = 50;

export class IdleWorkers {
  /** The subscribers whose latest claim had these terms, idle or not. */
  readonly members: Set<Subscriber> = new Set();
  /** The worker that has been idle longest is first. */
  readonly #idle = new Set<Subscriber>();
  /** Whether a job may be due that no claim has seen. */
  #isDue = false;
  #isClaiming = false;
  /** How many workers to wake. It doubles while there is a backlog, and while the woken workers do not respond. */
  #width = 1;
  #patience: NodeJS.Timeout | undefined;
  #nextJob: NodeJS.Timeout | undefined;

  /** A worker that is claiming is not idle. */
  enter(subscriber: Subscriber): void {
    this.members.add(subscriber);
    this.#idle.delete(subscriber);
  }

  leave(subscriber: Subscriber): void {
    this.members.delete(subscriber);
    this.#idle.delete(subscriber);
    if (this.members.size === 0) this.#clearTimers();
  }

  noteJob(): void {
    this.#isDue = true;
    this.#wake();
  }

  /** The claim will see every job that has been reported so far. */
  beginClaim(): void {
    this.#isDue = false;
    this.#isClaiming = true;
    this.#clearTimers();
  }

  /** `idle` are the workers that the claim has left with free slots. `nextMs` is as in `Claim`. */
  endClaim(idle: readonly Subscriber[], nextMs: number): void {
    this.#isClaiming = false;
    for (const subscriber of idle) if (this.members.has(subscriber)) this.#idle.add(subscriber);
    if (nextMs === 0 && idle.length === 0) this.#widen();
    else this.#width = 1;
    if (nextMs === 0) this.#isDue = true;
    // After `IDLE_POLL_MS`, each idle worker claims without being woken.
    else if (nextMs < IDLE_POLL_MS) this.#nextJob = setTimeout(() => this.noteJob(), nextMs).unref();
    this.#wake();
  }

  #wake(): void {
    if (!this.#isDue || this.#isClaiming || this.#patience || this.#idle.size === 0) return;
    this.#patience = setTimeout(() => {
      this.#patience = undefined;
      this.#widen();
      this.#wake();
    }, PATIENCE_MS).unref();
    let left = this.#width;
    for (const subscriber of this.#idle) {
      if (left-- === 0) break;
      this.#idle.delete(subscriber);
      subscriber("ready");
    }
  }

  #widen(): void {
    this.#width = Math.min(2 * this.#width, BATCH_SIZE);
  }

  #clearTimers(): void {
    clearTimeout(this.#patience);
    clearTimeout(this.#nextJob);
    this.#patience = undefined;
  }
}
