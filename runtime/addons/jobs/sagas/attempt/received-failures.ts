/** The failures that the handler has received in one attempt, and the steps that it has begun after each of them. */

import { isUnhandled, takeResponsibilityFor } from "../../../../async/reported-errors.js";
import { causesIn, isLater, type SeenFailures } from "../failures.js";
import type { StepRow } from "../layout.js";
import type { Call } from "./call.js";
import type { Outcome } from "./host.js";
import type { Journal } from "./journal.js";
import type { Step } from "./suspension.js";

/**
 * `next` is the index of the first step that has begun after the handler had awaited the failure. A failure `isAlone` if no other step was
 * open, and `hasSuccessor` if a step has begun in the reaction to it.
 */
type Failure = Outcome & { step: Step; error: unknown; next?: number; isAlone: boolean; hasSuccessor?: true };
/** `trigger` is the step whose outcome has led to this step without any timer or I/O in between. */
type Begun = { name: string | undefined; trigger: unknown };

export class ReceivedFailures {
  readonly all: Failure[] = [];
  readonly #journal: Journal;
  readonly #begun: Begun[] = [];
  #trigger: unknown;
  #thrown: Failure[] = [];

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  /** Call this just before the promise of a step settles. */
  noteOutcome(step: Step, outcome: Outcome, isAlone: boolean): void {
    if ("error" in outcome) {
      takeResponsibilityFor(outcome.error);
      this.all.push({ ...outcome, step, isAlone });
    }
    if (this.all.length === 0) return;
    this.#trigger = step.name;
    queueMicrotask(() => process.nextTick(() => (this.#trigger = undefined)));
  }

  /**
   * Call this before `noteProgress`. If the step would make a failure final to which the handler is still reacting, the result resolves
   * after that reaction. A limiter starts its next step there, even if the failure is about to end the handler.
   */
  reactionToFailure(): Promise<void> | undefined {
    const failure = this.all.at(-1);
    if (!failure?.row || failure.step.name !== this.#trigger || !this.#journal.strict) return undefined;
    failure.hasSuccessor = true;
    if (this.#journal.rowOf(failure.row.name)?.followedBy) return undefined;
    return new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
  }

  /** Call this when a step begins, or `job.transaction()` without a name. A step within a call follows only the failures in that call. */
  noteProgress(name?: string, call?: Call): void {
    if (name !== undefined) void this.#mark(() => name, call);
    if (call) return;
    for (const failure of this.#awaited) failure.next ??= this.#begun.length;
    this.#begun.push({ name, trigger: this.#trigger });
  }

  /**
   * Call this when a strict saga is suspended for these steps. Its replay must get the failures again, because the handler may have gone on
   * from them. A step follows a failure only if it was awaited later, so a retry still reopens the failures of `Promise.allSettled`.
   */
  noteSuspension(steps: readonly Step[]): Promise<void> | undefined {
    return this.#mark((failure) => {
      const follower = steps.find(({ failuresBefore = 0 }) => this.all.indexOf(failure) < failuresBefore);
      return follower && String(follower.name);
    });
  }

  #mark(followerOf: (failure: Failure) => string | undefined, call?: Call): Promise<void> | undefined {
    const marks = this.#awaited.flatMap((failure) => {
      const { step, row, error } = failure;
      const followedBy = followerOf(failure);
      return row && step.call === call && (followedBy || !isUnhandled(error)) ? { row, error, followedBy } : [];
    });
    return this.#journal.markFollowed(marks);
  }

  get #awaited(): Failure[] {
    return this.all.filter(({ step }) => step.promise.isHeard && !step.isForgotten);
  }

  /** Returns whether the error that has ended the handler consists of failures that every replay will throw. */
  blame(thrown: unknown): boolean {
    const stored = this.all.filter(({ row }) => row && this.#journal.rowOf(row.name)?.thrown);
    const errors = new Set(stored.map(({ error }) => error));
    // With `strict`, a call passes on only a copy of the error of a step within it.
    const found = new Set(
      causesIn(errors.has(thrown) ? thrown : this.originalOf(thrown), (error) => errors.has(error)),
    );
    this.#thrown = stored.filter(({ error }) => found.has(error));
    return this.#thrown.length > 0;
  }

  /** After `blame`: the steps whose failures are final only because of later steps, provided that those may belong to other branches. */
  get doubtful(): StepRow[] {
    const rows = this.#thrown.flatMap(({ step, row, isAlone, hasSuccessor }) => {
      const failed = this.#journal.rowOf(row?.name ?? "") as StepRow;
      const follower = this.#journal.rowOf(failed.followedBy ?? "");
      const isFollowed = !hasOwnAttempts(failed) && follower && isLater(follower, failed);
      return isFollowed && !step.call && !(isAlone && hasSuccessor) ? failed : [];
    });
    return rows.length === this.#thrown.length ? rows : [];
  }

  /** After `blame`: why the job has no further attempt, if the failed step has not used up attempts of its own. */
  get whyFinal(): string | undefined {
    const row = this.#journal.rowOf(this.#thrown.at(-1)?.row?.name ?? "");
    if (!row || hasOwnAttempts(row)) return undefined;
    const reason = row.followedBy ? `step "${row.followedBy}" has followed it` : "the job was suspended after it";
    return `the failure of step "${row.name}" is final, because ${reason}`;
  }

  /** If the error is the stored copy of a step's error, returns the original, which has its class and its stack. */
  originalOf(thrown: unknown): unknown {
    return this.all.find(({ error }) => error === thrown)?.original ?? thrown;
  }

  summary(): Pick<SeenFailures, "thrown" | "wentOn"> {
    const thrown = this.#thrown.map(({ step }) => String(step.name));
    const cleanUp = new Set<unknown>(thrown);
    for (const { name, trigger } of this.#begun) if (name && cleanUp.has(trigger)) cleanUp.add(name);
    const lastOther = this.#begun.findLastIndex(({ name }) => !cleanUp.has(name));
    const last = this.#thrown.at(-1);
    const lastIndex = last ? this.all.indexOf(last) : this.all.length;
    const hasGoneOn = (failure: Failure, index: number): boolean => {
      const { next, step } = failure;
      if (next === undefined) return false;
      if (!this.#thrown.includes(failure)) return index < lastIndex || next <= lastOther || !!failure.row?.undo?.run;
      // An aggregate may only report a failure that has had its fallback. If the retry throws it again, `missedFailures` reopens it.
      const { name = "", trigger } = this.#begun[next] as Begun;
      return last?.next === undefined && trigger === step.name && !thrown.includes(name);
    };
    return { thrown, wentOn: new Map(this.all.map((one, index) => [String(one.step.name), hasGoneOn(one, index)])) };
  }
}

function hasOwnAttempts({ failures, child }: StepRow): boolean {
  return failures !== undefined || child !== undefined;
}
