/** Checks numeric arguments. `name` is what the error calls the argument. */

import { AyesError } from "../api/errors.js";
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

/** As seconds since 1970, these numbers are the years 2001 to 5138. As milliseconds, they are 1970 to 1973. */
const SECONDS = { from: 1e9, below: 1e11 };

/** Refuses an instant that is almost certainly in seconds. Fake timers start in 1970, so under them such an instant can be meant. */
export function refuseSeconds(instant: number, name: string): number {
  if (instant < SECONDS.from || instant >= SECONDS.below || Date.now() < SECONDS.below) return instant;
  const day = new Date(instant).toISOString().slice(0, 10);
  const detail = `${name} looks like seconds since 1970: as milliseconds, ${instant} is ${day}. Nothing was written`;
  throw new AyesError("invalid", detail, { next: "multiply it by 1000" });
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
