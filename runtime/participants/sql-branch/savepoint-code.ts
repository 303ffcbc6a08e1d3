/** Tells the code that belongs to a savepoint from the code of the same transaction function that runs in parallel with it. */

import { AsyncLocalStorage } from "node:async_hooks";
import { promiseHooks } from "node:v8";
import { afterMicrotasks } from "../../async/microtasks.js";
import { currentScope, type Scope } from "../../async/nesting.js";
import { tryOr } from "../../support/thrown-values.js";

/** The code of one savepoint: the callback of a nested transaction, or all that continues from the answer to a SAVEPOINT statement. */
export type Block = { readonly parent: Block | undefined; readonly hasCallback: boolean };

const blocks = new AsyncLocalStorage<Block | undefined>();

export function isPartOf(inner: Block | undefined, outer: Block): boolean {
  let block = inner;
  while (block && block !== outer) block = block.parent;
  return block === outer;
}

export class SavepointCode {
  /** The block whose statement was answered in this turn of the event loop. */
  #resumed: { block: Block; stop(): void } | undefined;
  #turn: Promise<void> | undefined;

  get current(): Block | undefined {
    const [own, resumed] = [blocks.getStore(), this.#resumed?.block];
    return resumed && !isPartOf(own, resumed) ? resumed : own;
  }

  /** Runs the callback of a nested transaction, or the library's call that leads to it. */
  run<T>(block: Block, work: () => T): T {
    this.suspend();
    return blocks.run(block, work);
  }

  /**
   * Adds the code that continues in this turn to the block. A context does not pass from a statement to the code that awaits it, so a hook
   * sets it whenever that code creates a promise. Returns false in a runtime that has no such hooks.
   */
  resume(block: Block, scope: Scope | undefined): boolean {
    this.#end();
    const enter = (): void => void (currentScope() === scope && this.#enter());
    const stop = tryOr(undefined, () => promiseHooks.onInit(enter) as () => void);
    if (!stop) return false;
    this.#resumed = { block, stop };
    this.#turn ??= Promise.resolve()
      .then(afterMicrotasks)
      .then(() => {
        this.#turn = undefined;
        this.#end();
      });
    return true;
  }

  /** Is called when the resumed code sends its next statement. Other code that continues later in this turn is parallel to it. */
  suspend(): void {
    if (this.#resumed) this.#enter();
    this.#end();
  }

  #enter(): void {
    const block = this.current;
    if (block !== blocks.getStore()) blocks.enterWith(block);
  }

  #end(): void {
    this.#resumed?.stop();
    this.#resumed = undefined;
  }
}
