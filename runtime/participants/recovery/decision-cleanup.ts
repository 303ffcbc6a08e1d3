/** Forgets commits that nobody has to ask for any more, as all of their branches have ended: many at a time. */

import type { Judge } from "../../api/participants.js";

/** How long one may be remembered for the next transaction to forget. */
const FORGET_MS = 1000;
const FORGET_MOST = 100;

type Forget = (judge: Judge, txns: readonly string[]) => Promise<void>;

export class Forgetting {
  readonly #forget: Forget;
  readonly #over = new Map<Judge, Set<string>>();
  #timer: NodeJS.Timeout | undefined;

  constructor(forget: Forget) {
    this.#forget = forget;
  }

  add(judge: Judge, txn: string): void {
    this.#over.getOrInsertComputed(judge, () => new Set()).add(txn);
    this.#timer ??= setTimeout(() => void this.forgetAll(), FORGET_MS).unref();
  }

  has(txn: string): boolean {
    return [...this.#over.values()].some((over) => over.has(txn));
  }

  /** Takes some, to forget them along with the next decision. Add them again if that does not commit. */
  take(judge: Judge): string[] {
    const over = this.#over.get(judge);
    const some = [...(over ?? [])].slice(0, FORGET_MOST);
    for (const txn of some) over?.delete(txn);
    return some;
  }

  async forgetAll(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    await Promise.all([...this.#over.keys()].map((judge) => this.#forgetOf(judge)));
  }

  /** Commits that end meanwhile wait for the next round. Following them would cost a request for every few commits. */
  async #forgetOf(judge: Judge): Promise<void> {
    for (let left = this.#over.get(judge)?.size ?? 0; left > 0; left -= FORGET_MOST) {
      const some = this.take(judge);
      if (some.length > 0) await this.#forget(judge, some).catch(() => undefined);
    }
  }
}
