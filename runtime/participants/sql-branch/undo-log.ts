/** Follows the savepoints of a transaction, so that a rollback also undoes what Ayes holds in memory until the commit, such as keys and jobs. */

import { currentScope } from "../../async/nesting.js";
import { type Block, isPartOf, SavepointCode } from "./savepoint-code.js";
import { statementsIn } from "./savepoints.js";

const SUSPECT = /\b(?:savepoint|release|rollback)\b/i;
/** The statements in a block of MariaDB need not run. */
const BLOCK = /^\s*begin\s+not\s+atomic\b/i;
const WRITES = /^\s*(?:insert|update|delete|merge|replace)\b/i;
const COMMAND = /^(savepoint|release|rollback(?:\s+(?:work|transaction))?\s+to)\b\s*(?:savepoint\b\s*)?(.+)$/is;

/** Registers how to undo a change in memory. See `UndoLog.add`. */
export type OnRollback = (undo: () => void) => void;

type Work = (inner: object) => unknown;
/**
 * `block` is the code of the savepoint, as soon as that is known. `isShared` says that calls of `t` were under way at a SAVEPOINT statement.
 * Their code may continue in the same turn as the code of the savepoint.
 */
type Mark = { start: number; block: Block | undefined; isShared: boolean };
type Savepoint = Mark & { name: string };

const ignore = (): void => {};

export class UndoLog {
  readonly #tokens: RegExp;
  readonly #code = new SavepointCode();
  readonly #undos: { undo: () => void; block: Block | undefined }[] = [];
  /** The block of a nested transaction whose library is going to send a SAVEPOINT statement. */
  readonly #announced = new WeakSet<Block>();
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
    if (this.#isMarked) this.#undos.push({ undo, block: this.#code.current });
  }

  /** For the start of a nested transaction's callback. Returns a function that undoes everything that is added from now on. */
  mark(): () => void {
    const mark = this.#mark(this.#code.current);
    return () => this.#rollBack(mark);
  }

  spoil(): void {
    this.isAmbiguous = true;
  }

  #mark(block: Block | undefined): Mark {
    this.#isMarked = true;
    return { start: this.#undos.length, block, isShared: !block && this.isBusy() };
  }

  #rollBack({ start, block, isShared }: Mark): void {
    for (const change of this.#undos.splice(start).reverse()) {
      this.isAmbiguous ||= isShared || (block !== undefined && !isPartOf(change.block, block));
      change.undo();
    }
  }

  /** For a savepoint that the database has already confirmed, at the start of its callback. */
  noteSavepoint(name: string): void {
    this.#open.push({ ...this.#mark(this.#code.current), name });
  }

  /** Returns what to call when the latest statement is answered. The code of a nested transaction begins only then. */
  expectAnswer(): () => void {
    if (this.#open.length === 0) return ignore;
    const [opening, sender, scope] = [this.#opening.splice(0), this.#code.current, currentScope()];
    const block = opening.length > 0 ? { parent: sender, hasCallback: false } : sender;
    return () => {
      const isFollowed = block?.hasCallback === false && this.#code.resume(block, scope);
      for (const mark of opening) {
        if (isFollowed) mark.block = block;
        mark.isShared ||= this.isBusy() || this.#undos.length > mark.start;
      }
    };
  }

  /** Call this with each text when it is sent. */
  observe(text: string): void {
    this.#released.length = 0;
    this.#opening.length = 0;
    this.#code.suspend();
    // The database undoes the statement, but it may be one of parallel code.
    if (this.#isMarked && WRITES.test(text)) this.add(ignore);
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

  /** Starts a nested transaction with `begin`, and tells its callback `work` from parallel code. The library rolls back with a statement. */
  enclose(begin: (work: Work) => unknown, work: Work): unknown {
    const block = { parent: this.#code.current, hasCallback: true };
    this.#announced.add(block);
    return this.#code.run(block, () =>
      begin((inner) => {
        this.#announced.delete(block);
        // An ORM's nested transaction can consist of one of its driver.
        const { current } = this.#code;
        return this.#code.run(current && isPartOf(current, block) ? current : block, () => work(inner));
      }),
    );
  }

  /** For a library whose savepoints bypass `observe`. `begin` starts a nested transaction, and fails if that is rolled back. */
  async nest(begin: (work: Work) => unknown, work: Work): Promise<unknown> {
    let rollBack: (() => void) | undefined;
    try {
      return await this.enclose(begin, (inner) => {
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
      const { current } = this.#code;
      const savepoint = { ...this.#mark(current && this.#announced.has(current) ? current : undefined), name };
      this.#open.push(savepoint);
      if (!savepoint.block) this.#opening.push(savepoint);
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
