/** Hints for a mistyped queue. Queues are not declared, so a wrong name is valid, and looks like an empty queue. */

import { AyesError } from "../../../runtime/api/errors.js";
import { nearest } from "../../../runtime/encoding/text/nearest.js";
import { printWarning } from "../../terminal/engine.js";
import { overview, type Queues } from "./subcommand.js";

/** For a command that has found nothing. Its output and its exit code stay as they are. */
export async function warnIfUnknown(store: Queues, queue: string): Promise<void> {
  const hint = await hintFor(store, queue);
  if (hint !== undefined) printWarning(`queue "${queue}" has no jobs and no schedule; ${hint}`);
}

/** Puts the hint into the advice of a `not-found` error. */
export async function withQueueHint<T>(store: Queues, queue: string | undefined, running: Promise<T>): Promise<T> {
  try {
    return await running;
  } catch (error) {
    if (queue === undefined || !(error instanceof AyesError) || error.code !== "not-found") throw error;
    const next = await hintFor(store, queue);
    throw next === undefined ? error : new AyesError(error.code, error.why.detail, { next });
  }
}

/** Undefined if the queue is known, or if no known queue has a similar name. */
async function hintFor(store: Queues, queue: string): Promise<string | undefined> {
  // The command has its answer already, and a failure of this further read must not replace that answer.
  const names = await (await overview()).queueNamesOf(store).catch((): string[] => []);
  const meant = names.includes(queue) ? undefined : nearest(queue, names);
  return meant === undefined ? undefined : `did you mean "${meant}"?`;
}
