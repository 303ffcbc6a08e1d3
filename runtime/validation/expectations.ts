/** The checks and errors that all arguments share. `name` is what the error calls the argument. */

import { AyesError } from "../api/errors.js";
import { describe } from "../support/json-shape.js";

/** The error for an argument that is not what was expected. */
export function mustBe(name: string, expected: string, given: unknown): AyesError {
  return new AyesError("invalid", `${name} must be ${expected}, not ${describe(given)}`);
}

export function checkChoice<Choice extends string>(value: unknown, known: readonly Choice[], name: string): Choice {
  const choice = known.find((candidate) => candidate === value);
  if (choice !== undefined) return choice;
  throw mustBe(name, `one of ${known.join(", ")}`, value);
}

export function requireWellFormed(text: string, name: string): void {
  if (!text.isWellFormed())
    throw new AyesError("invalid", `${name} contains a lone surrogate, so it is not valid Unicode`);
}
