/** Lets a transaction function wait for tables that are still being found or created, although it may hold the connections for that. */

import { AyesError } from "../../api/errors.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import type { Branches } from "../../participants/branches.js";

/** How long a read waits while its function holds connections. */
const HOLDING_MS = 500;

export class FirstUse {
  readonly #prepare: () => Promise<unknown>;
  /** Why the tables could not be prepared after an attempt had stopped waiting for them. The next attempt reports it. */
  #failure: unknown;

  constructor(prepare: () => Promise<unknown>) {
    this.#prepare = prepare;
  }

  /** A function that holds connections gives them up, waits, and is then retried once. Throws `conflict` for that. */
  async beforeCommit(branches: Branches): Promise<void> {
    if (branches.isOpen) {
      const preparing = this.#start();
      await branches.end();
      await within(branches.leftMs, preparing);
    } else if ((await within(branches.leftMs, this.#prepare())) !== TIMED_OUT) return;
    throw notReady();
  }

  /** The function is still running, so it keeps its connections. `canWait` is false if there is certainly no other one. */
  async beforeRead(branches: Branches, canWait: boolean): Promise<void> {
    const preparing = this.#start();
    const isReady = canWait && (await within(Math.min(HOLDING_MS, branches.leftMs / 2), preparing)) === true;
    if (!isReady) throw notReady();
  }

  /** Resolves with whether the tables are ready. */
  #start(): Promise<boolean> {
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure) throw failure;
    return this.#prepare().then(
      () => true,
      (error: unknown) => {
        this.#failure = error;
        return false;
      },
    );
  }
}

function notReady(): AyesError {
  return new AyesError("conflict", "the tables for keys and jobs were not ready yet");
}
