/** The branch of a participant as it votes and ends: within the deadline, and with its steps noted for the trace. */

import type { StoreStep } from "../api/cluster/decisions.js";
import { AyesError } from "../api/errors.js";
import type { CustomBranch, Ending } from "../api/participants.js";
import { TIMED_OUT, within, withinOrThrow } from "../async/deadline.js";
import { withinText } from "./error-labels.js";
import { PreparingBranch } from "./sql-branch/branch.js";
import type { KeyBranch } from "./sql-branch/key-branch.js";
import { keyBranchOf } from "./sql-branch/key-branch.js";
import { prepareBranch, type Vote } from "./vote.js";

/** A participant that does not end its branch within this time is left to recovery. */
export const END_WITHIN_MS = 5000;
const BUSY = "this process was busy or paused until the transaction's deadline had passed";
const FOR_BUSY = "check for code that blocks the event loop, or raise deadlineMs";

/** Checks the keys of a transaction and adds their writes to a branch. Throws why they cannot commit. Returns undefined if it need not read. */
export type WriteKeysIn = (branch: KeyBranch) => Promise<void> | undefined;

type Options = {
  label: string;
  leftMs(): number;
  note(step: StoreStep["is"]): void;
  /** Logs that a branch without writes has failed to commit. `error` is undefined after a success. */
  noteRelease(error: unknown): void;
  /** Writes the keys of the transaction, if this participant holds them. */
  writeKeys: WriteKeysIn | undefined;
};

export class VotingBranch {
  readonly #branch: CustomBranch<unknown>;
  readonly #options: Options;
  readonly #awaitsDecision: boolean;

  constructor(branch: CustomBranch<unknown>, options: Options) {
    this.#branch = branch;
    this.#options = options;
    this.#awaitsDecision = branch instanceof PreparingBranch && branch.canAwaitDecision;
    if (branch instanceof PreparingBranch) branch.awaitsDecision = this.#awaitsDecision;
  }

  async prepare(): Promise<Vote> {
    const { label, leftMs } = this.#options;
    // `leftMs` never falls below 1, so this is a deadline that has passed.
    if (leftMs() <= 1) {
      await this.end("aborted").catch(() => undefined);
      throw new AyesError("abandoned", `${label} could not be prepared, because ${BUSY}`, { next: FOR_BUSY });
    }
    const waitMs = Math.max(1, leftMs());
    const vote = await within(waitMs, this.#vote());
    if (vote !== TIMED_OUT) return vote;
    // The branch may be prepared. It cannot commit, because no decision is written.
    await this.#leaveToRecovery();
    throw new AyesError("store-away", `${label} did not prepare the transaction ${withinText(waitMs)}`);
  }

  /** Rejects if the branch is left to recovery, which then keeps the decision. */
  async end(ending: Ending | "unknown"): Promise<void> {
    if ((await within(END_WITHIN_MS, this.#end(ending)).catch(() => false)) === true) return;
    await this.#leaveToRecovery();
    const detail = `${this.#options.label} did not confirm the commit or rollback ${withinText(END_WITHIN_MS)}`;
    throw new AyesError("store-away", detail);
  }

  /** Ends a branch that has voted "unchanged", if it has stayed open. Recovery has nothing to do for it, so this never rejects. */
  async release(ending: Ending | "unknown"): Promise<void> {
    if (!this.#awaitsDecision) return;
    const { label, noteRelease } = this.#options;
    const late = (): Error => new AyesError("store-away", `${label} did not respond ${withinText(END_WITHIN_MS)}`);
    try {
      await withinOrThrow(END_WITHIN_MS, this.#branch.end(ending), late);
      noteRelease(undefined);
    } catch (error) {
      await this.#leaveToRecovery();
      noteRelease(error);
    }
  }

  async #vote(): Promise<Vote> {
    const { note, writeKeys } = this.#options;
    note("asked");
    try {
      if (writeKeys) await this.#write(writeKeys);
      const vote = await prepareBranch(this.#branch);
      note("yes");
      return vote;
    } catch (error) {
      note("no");
      throw error;
    }
  }

  async #write(writeKeys: WriteKeysIn): Promise<void> {
    try {
      await writeKeys(keyBranchOf(this.#branch));
    } catch (error) {
      // Nobody ends a branch that has voted no, so it must release its connection and its locks here.
      await this.#branch.end("aborted").catch(() => undefined);
      throw error;
    }
  }

  /** Resolves with whether the participant has acknowledged the end. */
  async #end(ending: Ending | "unknown"): Promise<boolean> {
    const { note } = this.#options;
    if (ending !== "unknown") note(ending);
    await this.#branch.end(ending);
    if (ending === "committed" && this.#branch.isUnacknowledged) return false;
    if (ending !== "unknown") note("done");
    return true;
  }

  async #leaveToRecovery(): Promise<void> {
    await this.#end("unknown").catch(() => undefined);
  }
}
