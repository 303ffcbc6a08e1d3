/** Work that a transaction function leaves for after its commit. It cannot undo that, so its failure is a warning. */

import { AsyncLocalStorage } from "node:async_hooks";
import { AyesError } from "../api/errors.js";
import { warn } from "../diagnostics/warnings.js";
import { describe } from "../support/json-shape.js";
import { reportOf } from "../support/thrown-values.js";

const callbacks = new AsyncLocalStorage<{ isRunning: boolean }>();

/** Whether the current code belongs to a running callback of `t.afterCommit`. */
export function isAfterCommit(): boolean {
  return callbacks.getStore()?.isRunning === true;
}

export class AfterCommit {
  readonly #all: (() => unknown)[] = [];

  /** Returns a function that removes this work and all later work. */
  add(work: () => unknown): () => void {
    if (typeof work !== "function")
      throw new AyesError("invalid", `the argument of t.afterCommit() must be a function, not ${describe(work)}`);
    const index = this.#all.push(work) - 1;
    return () => void this.#all.splice(index);
  }

  /** Resolves when all of it has ended. Undefined if there is none. */
  run(): Promise<void> | undefined {
    return this.#all.length > 0 ? this.#run() : undefined;
  }

  async #run(): Promise<void> {
    const state = { isRunning: true };
    for (const work of this.#all) {
      try {
        await callbacks.run(state, work);
      } catch (error) {
        const says = "the transaction committed, but its afterCommit callback failed";
        warn("AYES_AFTER_COMMIT", `${says}: ${reportOf(error)}`);
      }
    }
    state.isRunning = false;
  }
}
