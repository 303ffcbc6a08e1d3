/** Finds statements that a function has not awaited. Without them its transaction would commit in part. */

import { AyesError } from "../api/errors.js";
import type { DecidingBranch } from "../api/participants.js";
import { within } from "../async/deadline.js";

/**
 * Waits for statements that follow the end of the function at once. A library passes a statement through promises before it sends it, and
 * the answer to a statement under way may lead to the next one. Only the store that decides is waited for: a vote comes after such answers.
 */
export function afterStatements(deciding: DecidingBranch<unknown> | undefined, withinMs: number): Promise<unknown> {
  return new Promise((resolve) => {
    // A tick comes after all promises that wait for nothing else.
    process.nextTick(() => {
      const answering = deciding?.lastAnswers?.();
      resolve(answering && within(withinMs, answering).then(() => afterStatements(undefined, withinMs)));
    });
  });
}

export function requireAllSent(
  branches: ReadonlyMap<string, { readonly wasCalledLate?: boolean }>,
  labelOf: (name: string) => string,
): void {
  for (const [name, { wasCalledLate }] of branches) {
    if (!wasCalledLate) continue;
    const detail = `the transaction function returned before all of its statements were sent to ${labelOf(name)}. Nothing was written`;
    throw new AyesError("invalid", detail, { next: "await every statement inside the transaction function" });
  }
}
