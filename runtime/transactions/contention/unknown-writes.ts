/** Remembers the writes of this process that ended as `unknown`. They can still commit, and would then undo a later write. */

import { asAyesError, isTransient } from "../../api/errors.js";
import type { Engine } from "../../engines/engine.js";
import type { Subjects } from "./write-subjects.js";

/** After this long, a write has either locked its keys or is no longer on its way. */
const KEEP_MS = 60_000;

type Index = Map<string, Set<string>>;
/** `lookUp` is the question about its outcome that is in progress. All writes that wait share it. */
type Unknown = { keys: readonly string[]; index: Index; lookUp?: Promise<boolean> | undefined };

export class UnknownWrites {
  readonly #engine: Pick<Engine, "outcome">;
  /** The ids for each key. Additions are kept apart, because their order does not matter to other additions. */
  readonly #additions: Index = new Map();
  readonly #others: Index = new Map();
  readonly #writes = new Map<string, Unknown>();

  constructor(engine: Pick<Engine, "outcome">) {
    this.#engine = engine;
  }

  add(txn: string, keys: readonly string[], onlyAdds: boolean): void {
    const index = onlyAdds ? this.#additions : this.#others;
    this.#writes.set(txn, { keys, index });
    for (const key of keys) index.set(key, (index.get(key) ?? new Set<string>()).add(txn));
    setTimeout(() => this.#forget(txn), KEEP_MS).unref();
  }

  /** The keys that have such writes. */
  keys(): Iterable<string> {
    return [...this.#others.keys(), ...this.#additions.keys()];
  }

  /** One of the writes with an unknown outcome for which a write to these keys must wait. */
  find({ written, sources }: Subjects, onlyAdds: boolean): string | undefined {
    if (this.#writes.size === 0) return undefined;
    for (const key of [...written, ...sources]) {
      const [txn] = this.#others.get(key) ?? (onlyAdds ? undefined : this.#additions.get(key)) ?? [];
      if (txn !== undefined) return txn;
    }
    return undefined;
  }

  /** Looks up the outcome once. Resolves with true if the write can no longer overtake a later one. */
  async lookUp(txn: string): Promise<boolean> {
    const write = this.#writes.get(txn);
    if (!write) return true;
    write.lookUp ??= this.#engine.outcome(txn).then(({ outcome }) => outcome !== "undecided", isFinal);
    const isOver = await write.lookUp;
    write.lookUp = undefined;
    if (isOver) this.#forget(txn);
    return isOver;
  }

  #forget(txn: string): void {
    const write = this.#writes.get(txn);
    if (!write) return;
    for (const key of write.keys) {
      const txns = write.index.get(key);
      if (txns?.delete(txn) && txns.size === 0) write.index.delete(key);
    }
    this.#writes.delete(txn);
  }
}

/** A node that is down has lost the requests that it had not logged, and the others hold their locks. */
function isFinal(error: unknown): boolean {
  const { why } = asAyesError(error);
  return !isTransient(why, "minutes") || (why.code === "unavailable" && why.node !== undefined);
}
