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

/** The names of the commands and the kinds of the statements that only read. For them, the exit code 1 means that something was not found. */
const READS =
  /^(get|read|scan|keys|readFile|ls|stat|outcome|constraints|watch|export|backup|list|counts|result|schedules|status)$/;

export function exitCodeOf(error: Failure, command = ""): number {
  if (error instanceof Problem) return EXIT.usage;
  const isOutage = error.code === "unavailable" || error.code === "store-away";
  return isOutage && READS.test(command) ? EXIT.unreachable : ERRORS[error.code].exit;
}
