/**
 * Has watches look when something has changed: after a commit of this program, and of others where the database passes that on. News can
 * be lost, so they look now and then in any case.
 */

import { Waiters } from "../../async/wake-up.js";
import type { KeyTables, Listening } from "../databases/adapter.js";

/** How often to look when all is quiet: without news, and with them. */
const LOOK_MS = 200;
const SELDOM_MS = 2000;
/** Commits of so long are told to others at once. */
const TOGETHER_MS = 20;
/** How long to do without news that cannot be had. */
const DEAF_MS = 30_000;

export class News {
  readonly #tables: KeyTables;
  readonly #report: (error: unknown) => void;
  readonly #waiting = new Waiters();
  #count = 0;
  #listening: Listening | undefined;
  #triedAt = Number.NEGATIVE_INFINITY;
  #toldAt = Number.NEGATIVE_INFINITY;
  #telling: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** `report` receives a failure, or undefined after a success. A failure only delays watches until their next poll. */
  constructor(tables: KeyTables, report: (error: unknown) => void) {
    this.#tables = tables;
    this.#report = report;
  }

  /** How many there were so far. */
  get count(): number {
    return this.#count;
  }

  /** To be called when this program has committed. */
  note(): void {
    this.#hear();
    const waitMs = Math.max(0, this.#toldAt + TOGETHER_MS - performance.now());
    this.#telling ??= setTimeout(() => this.#tell(), waitMs);
  }

  /** Waits for more than there were by then, and no longer than a look can wait. */
  async wait(count: number, withinMs: number): Promise<void> {
    if (this.#listening?.isOver !== false) this.#listen();
    const quietMs = this.#listening?.isOver === false ? SELDOM_MS : LOOK_MS;
    if (this.#count !== count || this.#isClosed) return;
    await this.#waiting.wait(Math.min(quietMs, withinMs));
  }

  close(): void {
    this.#isClosed = true;
    this.#hear();
    this.#listening?.close();
    if (this.#telling) this.#tell();
  }

  readonly #hear = (): void => {
    this.#count += 1;
    this.#waiting.wakeAll();
  };

  #tell(): void {
    clearTimeout(this.#telling);
    this.#telling = undefined;
    this.#toldAt = performance.now();
    this.#tables.tell?.().then(() => this.#report(undefined), this.#report);
  }

  #listen(): void {
    if (performance.now() - this.#triedAt < DEAF_MS || this.#isClosed) return;
    this.#triedAt = performance.now();
    this.#tables.listen?.(this.#hear).then((found) => {
      if (this.#isClosed) found?.close();
      else this.#listening = found;
    }, this.#report);
  }
}
