/** Mistakes in what a person typed, and where they are. */

import { redactUrls } from "../../runtime/support/redaction.js";
import { messageOf } from "../../runtime/support/thrown-values.js";
import { widthOf } from "./width.js";

/** A mistake in what a person typed. `position` counts characters of the text. */
export class Problem extends Error {
  override readonly name = "Problem";
  readonly position: number | undefined;
  /** The next line may complete the text: a quote or bracket is open. */
  readonly unfinished: boolean;

  constructor(message: string, position?: number, unfinished = false) {
    super(redactUrls(message));
    this.position = position;
    this.unfinished = unfinished;
  }
}

/** Returns the result of `work`. If `work` throws, throws a `Problem` that says `what` failed, and why. */
export function orProblem<T>(what: string, work: () => T, why: (error: unknown) => string = messageOf): T {
  try {
    return work();
  } catch (error) {
    throw new Problem(`${what}: ${why(error)}`);
  }
}

const WIDTH = 100;

/** The line of the position, with a caret under it; empty without a position. */
export function pointAt(text: string, position: number | undefined): string[] {
  if (position === undefined) return [];
  const start = text.lastIndexOf("\n", position - 1) + 1;
  const end = text.indexOf("\n", position);
  const line = text.slice(start, end < 0 ? undefined : end).replaceAll("\t", " ");
  const column = Math.min(position - start, line.length);
  // A long line is cut around the caret, so that the caret stays on the screen.
  const cut = Math.max(0, column - WIDTH + 20);
  return [line.slice(cut, cut + WIDTH), `${" ".repeat(widthOf(line.slice(cut, column)))}^`];
}
