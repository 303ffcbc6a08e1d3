/** Progress and result of a copy of files. */

import type { Ending } from "../transaction.js";
import type { Skipped } from "./folder.js";

export class Transfer {
  what = "";
  done = 0;
  of = 0;
  /** Files that stay changed when it is stopped. */
  changed = 0;
  readonly #signal: AbortSignal;

  constructor(signal: AbortSignal = new AbortController().signal) {
    this.#signal = signal;
  }

  get isStopped(): boolean {
    return this.#signal.aborted;
  }

  /** Begins another part of the work, of `of` bytes. */
  begin(what: string, of: number): void {
    this.what = what;
    this.done = 0;
    this.of = of;
  }

  /** Counts bytes. Throws when the copy is to stop, and the caller clears away what it has begun. */
  readonly add = (bytes: number): void => {
    this.#signal.throwIfAborted();
    this.done += bytes;
  };
}

export type Copied = {
  /** The end of the transaction that changed files of the cluster. */
  ending?: Ending;
  written: number;
  /** Files that were the same already. */
  same: number;
  deleted: number;
  /** Bytes of the files that were written. */
  bytes: number;
  /** Paths that are no ordinary files. */
  skipped: readonly Skipped[];
};
