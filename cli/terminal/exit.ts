/** Exit codes of all commands, and which one follows from a failure. */

import { ERRORS } from "../../runtime/api/error-codes.js";
import { type AyesError, asAyesError } from "../../runtime/api/errors.js";
import { diskProblem } from "./local-problem.js";
import { Problem } from "./problem.js";

/** A mistake of the person, or an error of the cluster. */
export type Failure = Problem | AyesError;

export const EXIT = { done: 0, refused: 1, usage: 2, unreachable: 3, unknown: 4 } as const;

/** Turns anything that was thrown into a failure. */
export function failureOf(error: unknown): Failure {
  return error instanceof Problem ? error : (diskProblem(error) ?? asAyesError(error));
}

export function exitCodeOf(error: Failure): number {
  return error instanceof Problem ? EXIT.usage : ERRORS[error.code].exit;
}
