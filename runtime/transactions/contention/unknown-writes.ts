/** Remembers the writes of this process that ended as `unknown`. They can still commit, and would then undo a later write. */

import { asAyesError, isTransient } from "../../api/errors.js";
import type { Engine } from "../../engines/engine.js";
import type { Subjects } from "./write-subjects.js";

/** After this long, a write has either locked its keys or is no longer on its way. */
const KEEP_MS = 60_000;

export class UnknownWrites {
  readonly #engine: Pick<Engine, "outcome">;
  readonly #txns = new Map<string, Set<string>>();
  readonly #keys = new Map<string, readonly string[]>();

  constructor(engine: Pick<Engine, "outcome">) {
    this.#engine = engine;
  }

  add(txn: string, keys: readonly string[]): void {
    this.#keys.set(txn, keys);
    for (const key of keys) this.#txns.set(key, (this.#txns.get(key) ?? new Set<string>()).add(txn));
    setTimeout(() => this.#forget(txn), KEEP_MS).unref();
  }

  /** The keys that have such writes. */
  keys(): Iterable<string> {
    return this.#txns.keys();
  }

  /** One of the writes to these keys whose outcome is still unknown. */
  find({ written, sources }: Subjects): string | undefined {
    if (this.#txns.size === 0) return undefined;
    const key = [...written, ...sources].find((key) => this.#txns.has(key));
    const [txn] = this.#txns.get(key ?? "") ?? [];
    return txn;
  }

  /** Looks up the outcome once. Resolves with true if the write can no longer overtake a later one. */
  async lookUp(txn: string): Promise<boolean> {
    const isOver = await this.#engine.outcome(txn).then(({ outcome }) => outcome !== "undecided", isFinal);
    if (isOver) this.#forget(txn);
    return isOver;
  }

  #forget(txn: string): void {
    for (const key of this.#keys.get(txn) ?? []) {
      const txns = this.#txns.get(key);
      if (txns?.delete(txn) && txns.size === 0) this.#txns.delete(key);
    }
    this.#keys.delete(txn);
  }
}

/** A node that is down has lost the requests that it had not logged, and the others hold their locks. */
function isFinal(error: unknown): boolean {
  const { why } = asAyesError(error);
  return !isTransient(why, "minutes") || (why.code === "unavailable" && why.node !== undefined);
}
