/** Explains that Windows refuses to move a file which a program has open. */

import { AyesError, sentences, type Why } from "../api/errors.js";
import { messageOf } from "../support/thrown-values.js";

/** `state` says what was written. */
export function heldError(what: string, error: unknown, state: string, about: Pick<Why, "file"> = {}): AyesError {
  const detail = sentences(`${what} is open in a program, or Windows denies access to it: ${messageOf(error)}`, state);
  return new AyesError("unavailable", detail, { ...about, next: "close the program that uses it, and try again" });
}
