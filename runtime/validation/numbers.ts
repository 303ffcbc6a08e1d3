/** Checks numeric arguments. `name` is what the error calls the argument. */

import { mustBe } from "./expectations.js";

export function checkInteger(value: unknown, name: string, least: number, most: number): number {
  if (typeof value === "number" && Number.isInteger(value) && value >= least && value <= most) return value;
  throw mustBe(name, `an integer from ${least} to ${most}`, value);
}

/** A computed time can have a fraction of a millisecond. It is rounded up, so that nothing expires or gives up early. */
export function checkMs(value: unknown, name: string, least: number, most: number): number {
  const ms = typeof value === "number" && value > 0 ? Math.ceil(value) : value;
  return checkInteger(ms, name, least, most);
}

export function checkBytes(value: unknown, name: string): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw mustBe(name, "an integer of at least 0", value);
}

export function checkNumber(value: unknown, name: string): number {
  // Adding 0 turns -0 into 0.
  if (typeof value === "number" && Number.isFinite(value)) return value + 0;
  throw mustBe(name, "a number", value);
}
