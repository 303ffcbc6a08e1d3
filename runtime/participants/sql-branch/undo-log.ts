/** Follows the savepoints of a transaction, so that a rollback also undoes what Ayes holds in memory until the commit, such as keys and jobs. */

import { statementsIn } from "./savepoints.js";

const SUSPECT = /\b(?:savepoint|release|rollback)\b/i;
/** The statements in a block of MariaDB need not run. */
const BLOCK = /^\s*begin\s+not\s+atomic\b/i;
const COMMAND = /^(savepoint|release|rollback(?:\s+(?:work|transaction))?\s+to)\b\s*(?:savepoint\b\s*)?(.+)$/is;

/** Registers how to undo a change in memory. See `UndoLog.add`. */
export type OnRollback = (undo: () => void) => void;

type Work = (inner: object) => unknown;
/** `isShared` says that calls of `t` were under way when the savepoint began, so a later change may belong to other code. */
type Mark = { start: number; isShared: boolean };
type Savepoint = Mark & { name: string };

export class UndoLog {
  readonly #tokens: RegExp;
  readonly #undos: (() => void)[] = [];
  readonly #open: Savepoint[] = [];
  /** The savepoints that the latest statement has released. */
  #released: Savepoint[] = [];
  /** The savepoints that the latest statement begins. */
  readonly #opening: Savepoint[] = [];
  #isMarked = false;
  /** Whether a call of `t` is pending. */
  isBusy = (): boolean => false;
  /** Whether a rollback has met a change that may not belong to its savepoint. */
  isAmbiguous = false;

  constructor(tokens: RegExp) {
    this.#tokens = tokens;
  }

  /** Calls `undo` if the transaction is rolled back to a savepoint that exists now. The latest is called first. */
  add(undo: () => void): void {
    if (this.#isMarked) this.#undos.push(undo);
  }

  /** Returns a function that undoes everything that is added from now on. */
  mark(): () => void {
    const mark = this.#mark();
    return () => this.#rollBack(mark);
  }

  spoil(): void {
    this.isAmbiguous = true;
  }

  #mark(): Mark {
    this.#isMarked = true;
    return { start: this.#undos.length, isShared: this.isBusy() };
  }

  #rollBack({ start, isShared }: Mark): void {
    this.isAmbiguous ||= isShared && this.#undos.length > start;
    for (const undo of this.#undos.splice(start).reverse()) undo();
  }

  /** For a savepoint that the database has already confirmed. */
  noteSavepoint(name: string): Savepoint {
    const savepoint = { ...this.#mark(), name };
    this.#open.push(savepoint);
    return savepoint;
  }

  /** Returns what to call when the latest statement is answered. The code of a nested transaction begins only then. */
  expectAnswer(): () => void {
    const opening = this.#opening.splice(0);
    return () => {
      for (const mark of opening) mark.isShared ||= this.isBusy() || this.#undos.length > mark.start;
    };
  }

  /** Call this with each text when it is sent. */
  observe(text: string): void {
    this.#released.length = 0;
    this.#opening.length = 0;
    if (!SUSPECT.test(text) || BLOCK.test(text)) return;
    for (const { bare } of statementsIn(text, this.#tokens)) {
      const [, verb, name] = COMMAND.exec(bare.trim().toLowerCase()) ?? [];
      if (verb && name) this.#follow(verb, name.replace(/^["'`[](.*).$/s, "$1"));
    }
  }

  /** PostgreSQL refuses RELEASE after an error. The savepoint then stays, and libraries roll back to it. */
  noteFailure(): void {
    this.#open.push(...this.#released.splice(0));
  }

  /** For a library whose savepoints bypass `observe`. `begin` starts a nested transaction, and fails if that is rolled back. */
  async nest(begin: (work: Work) => unknown, work: Work): Promise<unknown> {
    let rollBack: (() => void) | undefined;
    try {
      return await begin((inner) => {
        rollBack = this.mark();
        return work(inner);
      });
    } catch (error) {
      rollBack?.();
      throw error;
    }
  }

  #follow(verb: string, name: string): void {
    if (verb === "savepoint") {
      this.#opening.push(this.noteSavepoint(name));
      return;
    }
    const index = this.#open.findLastIndex((savepoint) => savepoint.name === name);
    if (index < 0) return;
    if (verb === "release") this.#released = this.#open.splice(index);
    else {
      this.#open.length = index + 1;
      this.#rollBack(this.#open[index] as Savepoint);
    }
  }
}
