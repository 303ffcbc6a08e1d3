/** Checks numeric arguments. `name` is what the error calls the argument. */

import { AyesError } from "../api/errors.js";
import { describe } from "../support/json-shape.js";

export function checkInteger(value: unknown, name: string, least: number, most: number): number {
  if (typeof value === "number" && Number.isInteger(value) && value >= least && value <= most) return value;
  throw new AyesError("invalid", `${name} must be an integer from ${least} to ${most}, not ${describe(value)}`);
}

export function checkBytes(value: unknown, name: string): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw new AyesError("invalid", `${name} must be an integer of at least 0, not ${describe(value)}`);
}

export function checkNumber(value: unknown, name: string): number {
  // Adding 0 turns -0 into 0.
  if (typeof value === "number" && Number.isFinite(value)) return value + 0;
  throw new AyesError("invalid", `${name} must be a number, not ${describe(value)}`);
}
