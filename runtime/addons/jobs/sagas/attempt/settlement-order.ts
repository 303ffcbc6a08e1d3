/**
 * Settles the promises of steps in the same order in every run of a handler, so that `Promise.race` and its like have the same winner.
 *
 * A step gets its position just before its outcome commits, and its promise settles after those of all lower positions. Each promise
 * settles in a macrotask of its own, so the handler has reacted to one step before it sees the next.
 */

import type { StepRow } from "../layout.js";

/** A position is a time in microseconds, so the rows of earlier releases, which have only `finishedAt`, fit in between. */
const POSITIONS_PER_MS = 1000;

type Turn = {
  position: number;
  /** The handler has not reached an `expected` or `optional` step yet. Later steps wait for it if it is `expected`. */
  state: "expected" | "optional" | "reached";
  /** The row from an earlier run. */
  row?: StepRow;
  settle?: () => void;
  /** The steps of a `catch` block are not reached again when the step that had failed has succeeded. */
  hasRecovered?: boolean | undefined;
};

/** `check` is called every `intervalMs` while the `missing` steps hold up a later step. It returns whether to call it again. */
export type GapWatcher = { intervalMs: number; check(missing: readonly StepRow[], waitedMs: number): boolean };

export class SettlementOrder {
  /** The turns from earlier runs and from this run, by the names of their steps. Both maps are sorted by position. */
  readonly #recorded = new Map<string, Turn>();
  readonly #live = new Map<string, Turn>();
  readonly #unordered: (() => void)[] = [];
  readonly #watcher: GapWatcher | undefined;
  #last = 0;
  #patience: NodeJS.Timeout | undefined;
  /** False when no promise can settle now. */
  isMoving = false;
  /** The position of the step to which the handler is reacting, or zero. */
  current = 0;

  constructor(watcher?: GapWatcher) {
    this.#watcher = watcher;
  }

  load(rows: readonly StepRow[]): void {
    const settled = rows.filter(
      (row) => row.position !== undefined || row.state === "done" || row.state === "timed-out",
    );
    for (const row of settled.sort((one, other) => positionOf(one) - positionOf(other))) {
      this.#last = positionOf(row);
      this.#recorded.set(row.name, {
        row,
        position: this.#last,
        state: row.position === undefined ? "optional" : "expected",
      });
    }
  }

  reach(name: string): void {
    const turn = this.#recorded.get(name);
    if (turn) turn.state = "reached";
  }

  /** Returns the next position. All later steps wait until this step settles or releases it. */
  reserve(name: string, now: number): number {
    this.release(name);
    this.#last = Math.max(this.#last + 1, now * POSITIONS_PER_MS);
    this.#live.set(name, { position: this.#last, state: "reached" });
    return this.#last;
  }

  /** Gives up the position of a commit that has failed. */
  release(name: string): void {
    if (this.#live.delete(name)) this.#move();
  }

  /** Also gives up the recorded position. */
  forget(name: string): void {
    this.release(name);
    if (this.#recorded.delete(name)) this.#move();
  }

  /** Calls `settle` in the turn of this row, or as soon as possible if the row has no turn. */
  settle(row: StepRow | undefined, settle: () => void): void {
    const turn = row && this.#keepTurnOf(row);
    if (turn) Object.assign(turn, { settle, hasRecovered: row.hasRecovered });
    else this.#unordered.push(settle);
    this.#move();
  }

  /** No longer waits for the recorded steps that the handler has not reached. */
  stopExpecting(before: number = Number.POSITIVE_INFINITY): void {
    for (const turn of this.#recorded.values()) {
      if (turn.state === "expected" && turn.position < before) turn.state = "optional";
    }
    if (this.#patience) this.#move();
  }

  /** No longer waits for this step. It keeps its turn if the handler reaches it in time. */
  skip(name: string): void {
    const turn = this.#recorded.get(name);
    if (turn?.state === "expected") turn.state = "optional";
    this.#move();
  }

  /** A step that has failed before and has run again can have two turns. */
  #keepTurnOf(row: StepRow): Turn | undefined {
    for (const turns of [this.#recorded, this.#live]) {
      if (turns.get(row.name)?.position !== positionOf(row)) turns.delete(row.name);
    }
    return this.#recorded.get(row.name) ?? this.#live.get(row.name);
  }

  #move(): void {
    if (this.isMoving) return;
    this.isMoving = true;
    setImmediate(() => {
      this.isMoving = false;
      clearTimeout(this.#patience);
      this.#patience = undefined;
      const settle = this.#unordered.shift() ?? this.#takeNext();
      if (!settle) return;
      this.#move();
      settle();
      queueMicrotask(() => process.nextTick(() => (this.current = 0)));
    });
  }

  *#turns(): Iterable<[string, Turn]> {
    yield* this.#recorded;
    yield* this.#live;
  }

  #takeNext(): (() => void) | undefined {
    const missing: StepRow[] = [];
    for (const [name, turn] of this.#turns()) {
      if (turn.state === "expected") missing.push(turn.row as StepRow);
      if (turn.state !== "reached") continue;
      if (!turn.settle) return undefined;
      if (missing.length > 0 && !turn.hasRecovered) return void this.#watch(missing, 0);
      if (missing.length > 0) this.stopExpecting(turn.position);
      this.forget(name);
      this.current = turn.position;
      return turn.settle;
    }
    return undefined;
  }

  #watch(missing: readonly StepRow[], waitedMs: number): void {
    const watcher = this.#watcher;
    if (!watcher) return;
    this.#patience = setTimeout(() => {
      if (watcher.check(missing, waitedMs + watcher.intervalMs)) this.#watch(missing, waitedMs + watcher.intervalMs);
    }, watcher.intervalMs);
  }
}

function positionOf({ position, finishedAt = 0 }: StepRow): number {
  return position ?? finishedAt * POSITIONS_PER_MS;
}
