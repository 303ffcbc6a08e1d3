/** Collects outcomes that nobody will ask for, and has the next commit forget them on its way. */

import type { LoopHealth } from "../../diagnostics/outages.js";
import type { EtcdJudge } from "./decision-log.js";

const FORGET_MS = 1000;

export class Forgetting {
  readonly #judge: EtcdJudge;
  readonly #over = new Set<string>();
  #timer: NodeJS.Timeout | undefined;
  readonly #health: LoopHealth | undefined;
  #delayMs = FORGET_MS;
  #isClosed = false;

  constructor(judge: EtcdJudge, health?: LoopHealth) {
    this.#judge = judge;
    this.#health = health;
  }

  add(txns: readonly string[]): void {
    for (const txn of txns) this.#over.add(txn);
    if (this.#over.size === 0 || this.#isClosed) return;
    this.#timer ??= setTimeout(() => void this.#forget(), this.#delayMs).unref();
  }

  /** Takes some, to forget them elsewhere. Add them again if that fails. */
  take(most: number): string[] {
    const some = [...this.#over].slice(0, Math.max(0, most));
    for (const txn of some) this.#over.delete(txn);
    return some;
  }

  /** Stops, and forgets what is left. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#judge.forget(this.take(this.#over.size)).catch(() => undefined);
  }

  async #forget(): Promise<void> {
    this.#timer = undefined;
    const some = this.take(this.#over.size);
    const startedAt = performance.now();
    try {
      await this.#judge.forget(some);
      this.#health?.reset();
      this.#delayMs = FORGET_MS;
    } catch (error) {
      this.#delayMs = Math.max(FORGET_MS, this.#health?.failed(error, startedAt) ?? 0);
      this.add(some);
    }
  }
}
