/** Follows the savepoints of a transaction, so that a rollback also undoes what Ayes holds in memory until the commit, such as keys and jobs. */

import { AsyncLocalStorage } from "node:async_hooks";
import { statementsIn } from "./savepoints.js";

const SUSPECT = /\b(?:savepoint|release|rollback)\b/i;
/** The statements in a block of MariaDB need not run. */
const BLOCK = /^\s*begin\s+not\s+atomic\b/i;
const WRITES = /^\s*(?:with\b.*[()]\s*)?(?:insert|update|delete|merge|replace)\b(?!\s*\()/is;
const COMMAND = /^(savepoint|release|rollback(?:\s+(?:work|transaction))?\s+to)\b\s*(?:savepoint\b\s*)?(.+)$/is;

/** Registers how to undo a change in memory. See `UndoLog.add`. */
export type OnRollback = (undo: () => void) => void;

type Work = (inner: object) => unknown;
/**
 * The callback of a nested transaction. It `isOpenEnded` if it has returned no promise, so that other code goes on with the savepoint.
 * `isAnnounced` says that the library has not called it yet. `start` is the number of changes when the nested transaction was asked for.
 */
type Block = { readonly parent: Block | undefined; readonly start: number; isAnnounced: boolean; isOpenEnded: boolean };
/**
 * `isShared` says that calls of `t` were under way when the savepoint began. Without a `block`, a later change may then belong to other code.
 * `isSeen` says that the statement SAVEPOINT has passed the gate, so `start` is exact.
 */
type Mark = { start: number; block: Block | undefined; isShared: boolean; isSeen?: true };
type Savepoint = Mark & { name: string };
/** A change of rows has no `undo`, because the database undoes it. */
type Change = { undo: (() => void) | undefined; block: Block | undefined };

const blocks = new AsyncLocalStorage<Block>();

function isPartOf(inner: Block | undefined, outer: Block): boolean {
  return inner !== undefined && (inner === outer || isPartOf(inner.parent, outer));
}

export class UndoLog {
  readonly #tokens: RegExp;
  readonly #undos: Change[] = [];
  readonly #open: Savepoint[] = [];
  /** The savepoints that the latest statement has released. */
  #released: Savepoint[] = [];
  /** The savepoints that the latest statement begins. */
  readonly #opening: Savepoint[] = [];
  /** Whether the transaction has had a savepoint. */
  isMarked = false;
  /** Whether a call of `t` is pending. */
  isBusy = (): boolean => false;
  /** Whether a rollback has met a change that may not belong to its savepoint. */
  isAmbiguous = false;

  constructor(tokens: RegExp) {
    this.#tokens = tokens;
  }

  /** Calls `undo` if the transaction is rolled back to a savepoint that exists now. The latest is called first. */
  add(undo: Change["undo"]): void {
    if (this.isMarked) this.#undos.push({ undo, block: blocks.getStore() });
  }

  /** For the start of a nested transaction's callback. Returns a function that undoes everything that is added from now on. */
  mark(): () => void {
    const mark = this.#mark(blocks.getStore());
    return () => this.#rollBack(mark);
  }

  spoil(): void {
    this.isAmbiguous = true;
  }

  #mark(block: Block | undefined): Mark {
    this.isMarked = true;
    return { start: this.#undos.length, block, isShared: this.isBusy() };
  }

  #rollBack({ start, block, isShared, isSeen }: Mark): void {
    const hasCallback = block !== undefined && !block.isOpenEnded;
    // Some libraries send SAVEPOINT unseen, so a statement from before the callback may have come after it.
    if (hasCallback && !isSeen) this.isAmbiguous ||= this.#undos.slice(block.start, start).some(({ undo }) => !undo);
    for (const change of this.#undos.splice(start).reverse()) {
      this.isAmbiguous ||= hasCallback ? !isPartOf(change.block, block) : isShared && change.undo !== undefined;
      change.undo?.();
    }
  }

  /** For a savepoint that the database has already confirmed, at the start of its callback. */
  noteSavepoint(name: string): void {
    this.#open.push({ ...this.#mark(blocks.getStore()), name });
  }

  /** Returns what to call when the latest statement is answered. The code of a nested transaction begins only then. */
  expectAnswer(): () => void {
    const opening = this.#opening.splice(0);
    return () => {
      for (const mark of opening)
        mark.isShared ||= this.isBusy() || this.#undos.slice(mark.start).some(({ undo }) => undo);
    };
  }

  /** Call this with each text when it is sent. */
  observe(text: string): void {
    this.#released.length = 0;
    this.#opening.length = 0;
    if (this.isMarked && WRITES.test(text)) this.add(undefined);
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
    this.isMarked = true;
    const block: Block = {
      parent: blocks.getStore(),
      start: this.#undos.length,
      isAnnounced: true,
      isOpenEnded: false,
    };
    return blocks.run(block, begin, (inner) => {
      block.isAnnounced = false;
      // An ORM's nested transaction can consist of one of its driver.
      const answer = isPartOf(blocks.getStore(), block) ? work(inner) : blocks.run(block, work, inner);
      block.isOpenEnded = typeof Object(answer).then !== "function";
      return answer;
    });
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
      const block = blocks.getStore();
      const savepoint = { ...this.#mark(block?.isAnnounced ? block : undefined), name, isSeen: true as const };
      this.#open.push(savepoint);
      this.#opening.push(savepoint);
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
