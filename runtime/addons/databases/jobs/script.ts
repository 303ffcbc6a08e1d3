/**
 * Logic that sends statements, written once for synchronous and asynchronous drivers. With SQLite a script runs without a pause, so the
 * application cannot block on the file's lock in the middle of it.
 */

import type { Fragment } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";

/** Yields statements, and receives the rows of the one query among them. */
export type Script<Result> = Generator<readonly Fragment[], Result, readonly Row[]>;

type Rows = readonly Row[];

/** Returns a promise only if `ask` has returned one. */
export function runScript<Result>(
  script: Script<Result>,
  ask: (statements: readonly Fragment[]) => Promise<Rows> | Rows,
): Promise<Result> | Result {
  const resume = (answer: Rows): Promise<Result> | Result => {
    for (let step = script.next(answer); ;) {
      if (step.done) return step.value;
      const rows = ask(step.value);
      if ("then" in rows) return rows.then(resume);
      step = script.next(rows);
    }
  };
  return resume([]);
}
