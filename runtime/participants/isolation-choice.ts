/**
 * Chooses the isolation level of the databases that a transaction function joins without naming one. No single level suits all functions:
 *
 * - One that reads rows and then writes needs `serializable`.
 * - One that takes a lock needs the database's own level. A serializable snapshot is older than the wait for the lock, so it misses what
 *   the former holder has written, and PostgreSQL notices that only if the holder was serializable too.
 * - One that only writes is right at both levels, but would be retried for each concurrent write at `serializable`.
 *
 * So a run shows what the function needs. A run at the wrong level is rolled back, and later calls begin at the right one.
 */

import type { Why } from "../api/errors.js";
import { Bounded } from "../support/bounded-map.js";
import type { AdapterBranch } from "./sql-branch/branch.js";
import type { RowUse } from "./sql-branch/row-use.js";

/** The branches of one run in SQL databases. `isOpen` says that Ayes may choose the level of that branch. */
export type SqlBranches = readonly { name: string; branch: AdapterBranch<unknown>; isOpen: boolean }[];
/** The databases in which a function needs `serializable`. The calls of a `varying` function have needed different levels. */
type Need = readonly string[] | "varying";

const MOST_FUNCTIONS = 4096;
/** Enough frames to get past those of Ayes and of a helper. */
const STACK_FRAMES = 24;
export const RUN_AGAIN: Why = {
  code: "conflict",
  detail: "the function has to run again at another isolation level, because of what it does with rows",
  next: "allow it another attempt, or pass an isolation level to t.join",
};

const needs = new WeakMap<object, Bounded<Need>>();
const wrapped = new WeakMap<object, object>();

/** Lets a function that Ayes puts around `work` count as `work`. */
export function wrapperOf<Wrapper extends object>(work: object, wrapper: Wrapper): Wrapper {
  wrapped.set(wrapper, wrapped.get(work) ?? work);
  return wrapper;
}

export class IsolationChoice {
  readonly store: object;
  /** Each call has its own closure, so a function is known by its source. A helper that runs other functions is also known by its callers. */
  readonly name: string;
  readonly #needs: Bounded<Need>;
  #raised: readonly string[] = [];

  /** `store` is the coordinator of the participants, if there are any. A function that may run only once cannot show what it needs. */
  static of(store: object | undefined, work: object, maxAttempts: number): IsolationChoice | undefined {
    return store && maxAttempts > 1 ? new IsolationChoice(store, work) : undefined;
  }

  private constructor(store: object, work: object) {
    this.store = store;
    this.#needs = needs.getOrInsertComputed(store, () => new Bounded(MOST_FUNCTIONS));
    const source = String(wrapped.get(work) ?? work);
    this.name = this.#needs.get(source) === "varying" ? source + callers() : source;
    const need = this.#needs.get(this.name);
    if (typeof need === "object") this.#raised = need;
  }

  levelIn(database: string): "serializable" | undefined {
    return this.#raised.includes(database) ? "serializable" : undefined;
  }

  /** The queue for the retry of a run that has lost a conflict at the raised level. */
  turnAfter(why: Why): this | undefined {
    return this.#raised.length > 0 && why.code === "conflict" && why !== RUN_AGAIN ? this : undefined;
  }

  /** For a run that has returned. Resolves with a reason if it must not commit. `writesBeside` tells of keys, files and jobs. */
  async review(branches: SqlBranches, writesBeside: () => boolean): Promise<Why | undefined> {
    if (isLocking(branches)) return this.reviewFailed(branches);
    const missing = unsafeIn(branches, writesBeside).filter((name) => !this.#raised.includes(name));
    const raised = this.#raisedIn(branches);
    for (const { branch } of branches) {
      const { hasCalled, functions } = branch.gate.rows;
      const mustAsk = missing.length > 0 || (raised.length > 0 && (hasCalled || functions.size > 0));
      if (mustAsk && (await branch.needsOwnLevel?.())) return this.#lower(branches);
    }
    if (missing.length === 0)
      return raised.every(({ hasRead, hasWritten }) => hasWritten && !hasRead) ? this.#lower(branches) : undefined;
    this.#raised = [...this.#raised, ...missing];
    if (this.#needs.get(this.name) !== "varying") this.#needs.set(this.name, this.#raised);
    return RUN_AGAIN;
  }

  /** For a run that has thrown. Returns a reason if the error may rest on an outdated snapshot. */
  reviewFailed(branches: SqlBranches): Why | undefined {
    return isLocking(branches) ? this.#lower(branches) : undefined;
  }

  /** Returns undefined if the run already had the databases' own levels. */
  #lower(branches: SqlBranches): Why | undefined {
    if (this.#raisedIn(branches).length === 0) return undefined;
    this.#raised = [];
    this.#needs.set(this.name, "varying");
    return RUN_AGAIN;
  }

  #raisedIn(branches: SqlBranches): RowUse[] {
    const raised = branches.filter(({ name, isOpen }) => isOpen && this.#raised.includes(name));
    return raised.map(({ branch }) => branch.gate.rows);
  }
}

/** The databases whose rows were read before a write. The order is known only within one database. */
function unsafeIn(branches: SqlBranches, writesBeside: () => boolean): string[] {
  const writers = branches.filter(({ branch }) => branch.gate.rows.hasWritten);
  const isUnsafe = ({ branch, isOpen }: SqlBranches[number]): boolean => {
    const { hasRead, writesAfterRead } = branch.gate.rows;
    return isOpen && hasRead && (writesAfterRead || writers.some((one) => one.branch !== branch) || writesBeside());
  };
  return branches.filter(isUnsafe).map(({ name }) => name);
}

function isLocking(branches: SqlBranches): boolean {
  return branches.some(({ branch }) => branch.gate.rows.hasLocked);
}

function callers(): string {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "stackTraceLimit", STACK_FRAMES);
  const { stack } = new Error("callers");
  Reflect.set(Error, "stackTraceLimit", limit);
  return String(stack);
}
