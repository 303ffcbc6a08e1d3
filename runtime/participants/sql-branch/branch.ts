/** What the branches of all adapters share: the handle, its gate, and the statements that write keys before the vote or the commit. */

import type { Vote } from "../vote.js";
import type { Statement } from "./fragment.js";
import type { Closing, KeyBranch, Row } from "./key-branch.js";
import type { Gate } from "./statement-gate.js";

/** The statements that write keys. A branch receives a `Closing` only if its key tables have `write`. */
export type KeyStatements = readonly Statement[] | Closing;
type Appended<Last> = { last: Last; take(rows: readonly Row[]): void };

/** Changes to a non-transactional table, which a rollback does not undo. `table` is known if a statement has named it. */
export type KeptWrites = { isCertain: boolean; table: string | undefined };

export abstract class AdapterBranch<Handle, Last extends KeyStatements = readonly Statement[]> implements KeyBranch {
  readonly #handle: Handle;
  /** What all statements of the transaction function pass. */
  readonly gate: Gate;
  #appended: Appended<Last> | undefined;

  constructor({ handle, gate }: { handle: Handle; gate: Gate }) {
    this.#handle = handle;
    this.gate = gate;
  }

  get handle(): Handle {
    return this.#handle;
  }

  abstract ask(statements: readonly Statement[]): Promise<readonly Row[]>;

  /** What the branch has left in the database. It may be called only after an abort. */
  keptWrites?(): KeptWrites | undefined;

  /** Sends a statement that has no effect, for a database that ends idle transactions. */
  protected heartbeat?(): Promise<unknown>;

  /** Restarts the database's timeout for an idle transaction. The next statement of the transaction reports a failure. */
  keepAlive(): void {
    if (this.heartbeat && this.gate.isQuiet) this.gate.noteHeartbeat(this.heartbeat().catch(() => undefined));
  }

  get wasCalledLate(): boolean {
    return this.gate.wasCalledLate;
  }

  hasFailedWith(error: unknown): boolean {
    return this.gate.hasFailedWith(error);
  }

  lastAnswers(): Promise<void> | undefined {
    return this.gate.lastAnswers();
  }

  seal(): void {
    this.gate.close();
  }

  append(last: Last, take: (rows: readonly Row[]) => void): void {
    this.#appended = { last, take };
  }

  protected get appended(): Appended<Last> | undefined {
    return this.#appended;
  }
}

export abstract class PreparingBranch<Handle> extends AdapterBranch<Handle, KeyStatements> {
  isUnacknowledged = false;
  /** Whether the branch obeys `awaitsDecision`. */
  readonly canAwaitDecision: boolean = false;
  /** Is set by a caller that will call `end` after the vote "unchanged", too. The branch then stays open until that call. */
  awaitsDecision = false;

  abstract prepare(): Promise<Vote>;

  protected async writeKeys(): Promise<void> {
    if (!this.appended) return;
    const { last, take } = this.appended;
    take(await this.ask(typeof last === "function" ? last() : last));
  }
}
