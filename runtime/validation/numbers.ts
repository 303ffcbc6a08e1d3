/** Checks numeric arguments. `name` is what the error calls the argument. */

import { AyesError } from "../api/errors.js";
import { describe } from "../support/json-shape.js";

export function checkInteger(value: unknown, name: string, least: number, most: number): number {
  if (typeof value === "number" && Number.isInteger(value) && value >= least && value <= most) return value;
  throw new AyesError("invalid", `${name} must be an integer from ${least} to ${most}, not ${describe(value)}`);
}
