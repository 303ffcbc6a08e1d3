/** Limits the memory that the unfinished writes of this process take together, in all of its stores. */

import { getHeapStatistics } from "node:v8";
import { isHiddenKey } from "../../actors/data/key-order.js";
import type { Why } from "../api/errors.js";
import { inUnits } from "../support/text.js";

/** Text is counted in characters, and can take twice as many bytes. */
const BUDGET_BYTES = Math.floor(getHeapStatistics().heap_size_limit / 4);
/** The objects of a call that waits, of a transaction function, and of each operation or check. */
const CALL_BYTES = 4096;
const FUNCTION_BYTES = 16_384;
export const ENTRY_BYTES = 256;

export const NO_ROOM: Why = {
  code: "overloaded",
  detail: `the unfinished writes of this process have reached their limit of ${inUnits(BUDGET_BYTES)}, which is a quarter of the heap`,
  next: "await some of the writes before you start more",
};

let heldBytes = 0;

/** The part of the budget that a transaction function holds. Only other calls can use up its room, so it always fits on its own. */
export class BudgetShare {
  #bytes = 0;

  get hasRoom(): boolean {
    return heldBytes - this.#bytes < BUDGET_BYTES;
  }

  /** Sets the size of the function's writes. */
  hold(dataBytes: number): void {
    this.release();
    this.#bytes = FUNCTION_BYTES + dataBytes;
    heldBytes += this.#bytes;
  }

  release(): void {
    heldBytes -= this.#bytes;
    this.#bytes = 0;
  }
}

export function isBudgetUsedUp(): boolean {
  return heldBytes >= BUDGET_BYTES;
}

/** Counts a write until it ends. Returns undefined without calling `write` if there is no room. */
export function withinBudget<T>(dataBytes: number, write: () => Promise<T>): Promise<T> | undefined {
  if (isBudgetUsedUp()) return undefined;
  const writing = write();
  const release = (): number => (heldBytes -= CALL_BYTES + dataBytes);
  heldBytes += CALL_BYTES + dataBytes;
  writing.then(release, release);
  return writing;
}

/** Such a write is never refused, because the heartbeats and completions of jobs must not fail for the application's writes. */
export function writesHiddenKey(operation: object | undefined): boolean {
  const { key } = Object(operation) as { key?: unknown };
  return typeof key === "string" && isHiddenKey(key);
}
