/**
 * Decides whether a replay may go on without a finished step that its handler has not reached. The handler may be doing slow work before
 * that step, and the step may have won a race. So time alone never suffices within an attempt if other steps were open next to that step.
 */

import { commit } from "../../key-requests.js";
import { isLater } from "../failures.js";
import { type Head, headKey, type StepRow, stepKey } from "../layout.js";
import type { StepHost } from "./host.js";
import type { Journal } from "./journal.js";
import type { GapWatcher } from "./settlement-order.js";

/** How long a replay waits for a step although the code has changed. */
const PATIENCE_MS = 3000;
/** How long it waits for steps that had finished before all waiting steps began. Handlers skip such steps, and they have rarely won a race. */
const EARLIER_STEP_MS = 30_000;
/** Without any sign of a change, a step counts as removed when two attempts that are this far apart have waited for it in vain. */
const REMOVED_AFTER_MS = 5 * 60_000;

export class MissedSteps implements GapWatcher {
  readonly intervalMs: number;
  readonly reached: StepRow[] = [];
  readonly #host: StepHost;
  readonly #journal: Journal;
  /** The steps that this attempt has waited for in vain. */
  readonly #missed = new Set<string>();
  #writes: Promise<void> = Promise.resolve();

  constructor(host: StepHost, journal: Journal) {
    this.intervalMs = Math.min(PATIENCE_MS, host.deadlineMs / 4);
    this.#host = host;
    this.#journal = journal;
  }

  check(missing: readonly StepRow[], waitedMs: number): boolean {
    const host = this.#host;
    if (host.whyNotRunning()) {
      // The handler may wait for ever, and the compensation of a cancelled job waits for the end of this attempt.
      host.suspend(0, []);
      return false;
    }
    if (missing.some((row) => this.#mayBeRemoved(row))) for (const { name } of missing) this.#journal.order.skip(name);
    else if (waitedMs >= Math.min(EARLIER_STEP_MS, host.deadlineMs / 4) && missing.every((row) => this.#ranAlone(row)))
      for (const row of missing) this.#giveUp(row);
    else if (waitedMs >= host.deadlineMs / 2) for (const row of missing) this.#miss(row);
    return true;
  }

  /** A handler that reaches a step still has it, even if its attempt has timed out by then. */
  noteReached(name: string): void {
    const row = this.#journal.rowOf(name);
    if (row?.missedAt !== undefined) this.#store(row, { missedAt: undefined });
  }

  /** The steps of a `catch` block are not reached either once the failed step has run again. */
  #mayBeRemoved(row: StepRow): boolean {
    const { strict, repair, known } = this.#journal;
    const mayHaveRecovered = !strict || (repair !== undefined && known.some(({ followedBy }) => followedBy));
    const hasOtherCode = row.code !== undefined && row.code !== this.#host.code;
    return (
      mayHaveRecovered || hasOtherCode || this.reached.some((other) => bypasses(other, row) || mayHoldUp(other, row))
    );
  }

  /** Whether the handler has reached no step that was still open when this one finished. */
  #ranAlone({ position = 0, order, startedAt, finishedAt = 0 }: StepRow): boolean {
    const endedAt = Math.max(startedAt, finishedAt);
    return this.reached.every(
      (other) => (other.position ?? position) < position || (other.order > order && other.startedAt > endedAt),
    );
  }

  /** No later replay waits for a step without a position. */
  #giveUp(row: StepRow): void {
    this.#store(row, { missedAt: undefined, position: undefined });
    this.#journal.order.skip(row.name);
  }

  #miss(row: StepRow): void {
    const [host, { name, missedAt }] = [this.#host, row];
    if (this.#missed.has(name)) return;
    this.#missed.add(name);
    if (missedAt !== undefined && host.now() - missedAt >= REMOVED_AFTER_MS) {
      this.#giveUp(row);
      return;
    }
    if (this.#missed.size === 1) host.reports.missedStep(host.job, name);
    if (missedAt === undefined) this.#store(row, { missedAt: host.now() });
  }

  /** It needs no lease. If a write fails, the next attempt repeats it. */
  #store(row: StepRow, fields: Partial<StepRow>): void {
    const [{ job, keys }, key] = [this.#host, stepKey({ run: this.#journal.run, order: row.order })];
    Object.assign(this.#journal.rowOf(row.name) ?? row, fields);
    const write = (): Promise<void> =>
      commit(keys, async (t) => {
        const [{ value: head }, { value: stored }] = await Promise.all([
          t.get<Head>(headKey(job)),
          t.get<StepRow>(key),
        ]);
        if (stored && head?.sentAt === job.sentAt && head.state === "open") t.put(key, { ...stored, ...fields });
      });
    this.#writes = this.#writes.then(write).catch(() => undefined);
  }
}

/** Whether a step used to follow directly on the missing step, or has later taken the place at which the missing step had begun. */
function bypasses(step: StepRow, missing: StepRow): boolean {
  const { after, startedAt } = step;
  if (after === undefined) return isLater(step, missing);
  if (after === 0) return false;
  // The place of a step from an earlier release is unknown.
  const hasSamePlace = after === (missing.after ?? after) && startedAt > (missing.finishedAt ?? startedAt);
  return after === missing.position || hasSamePlace;
}

/** A failed step that runs again settles last. In a limiter, it then keeps the slot in which the missing step had begun after its failure. */
function mayHoldUp({ state, thrown, position, finishedAt = 0 }: StepRow, missing: StepRow): boolean {
  return state === "failed" && !thrown && position !== undefined && missing.startedAt >= finishedAt;
}
