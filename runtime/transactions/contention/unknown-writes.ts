/** Remembers the writes of this process that ended as `unknown`. They can still commit, and would then undo a later write. */

import { ERRORS } from "../../api/error-codes.js";
import { asAyesError } from "../../api/errors.js";
import type { Engine } from "../../engines/engine.js";

/** After this long, a write has either locked its keys or is no longer on its way. */
const KEEP_MS = 60_000;

export class UnknownWrites {
  readonly #engine: Pick<Engine, "outcome">;
  readonly #txns = new Map<string, Set<string>>();

  constructor(engine: Pick<Engine, "outcome">) {
    this.#engine = engine;
  }

  add(txn: string, keys: readonly string[]): void {
    for (const key of keys) this.#txns.set(key, (this.#txns.get(key) ?? new Set<string>()).add(txn));
    setTimeout(() => this.#forget(txn, keys), KEEP_MS).unref();
  }

  /** One of the writes to these keys whose outcome is still unknown. */
  find(keys: readonly string[]): string | undefined {
    if (this.#txns.size === 0) return undefined;
    return keys.flatMap((key) => [...(this.#txns.get(key) ?? [])])[0];
  }

  /** Looks up the outcome once. Resolves with true if the write can no longer overtake a write to these keys. */
  async lookUp(txn: string, keys: readonly string[]): Promise<boolean> {
    const isOver = await this.#engine.outcome(txn).then(({ outcome }) => outcome !== "undecided", isFinal);
    if (isOver) this.#forget(txn, keys);
    return isOver;
  }

  #forget(txn: string, keys: readonly string[]): void {
    for (const key of keys) {
      const txns = this.#txns.get(key);
      if (txns?.delete(txn) && txns.size === 0) this.#txns.delete(key);
    }
  }
}

/** A node that is down has lost the requests that it had not logged, and the others hold their locks. */
function isFinal(error: unknown): boolean {
  const { code, node } = asAyesError(error).why;
  const { kind } = ERRORS[code];
  return (
    code === "closed" ||
    (code === "unavailable" && node !== undefined) ||
    (kind !== "unavailable" && kind !== "unknown")
  );
}
