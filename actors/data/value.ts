/** Compares two values, and adds an integer to one: all that the core does with values. */

import type { Value, Why } from "../transaction.js";

export const INEXACT_SUM = "the sum cannot be stored exactly, because the value has a fraction or the sum is too large";

/** Compares values. JSON texts are equal when they mean the same, whatever their spacing or key order. */
export function sameValue(left: Value, right: Value): boolean {
  if (typeof left === "string" && typeof right === "string") {
    return left === right || sameJson(JSON.parse(left), JSON.parse(right));
  }
  if (typeof left === "string" || typeof right === "string") return false;
  return left.length === right.length && left.every((byte, index) => byte === right[index]);
}

/** Returns the sum as JSON text. An absent number counts as 0; a sum that a double cannot hold exactly is refused. */
export function addTo(value: Value | undefined, delta: number): string | Pick<Why, "code" | "detail"> {
  const base: unknown = value === undefined ? 0 : typeof value === "string" ? JSON.parse(value) : undefined;
  if (typeof base !== "number") return { code: "not-a-number", detail: "cannot add to a value that is not a number" };
  const sum = base + delta;
  if (!Number.isSafeInteger(Math.trunc(sum)) || sum - delta !== base) {
    return { code: "out-of-range", detail: INEXACT_SUM };
  }
  return JSON.stringify(sum);
}

function sameJson(left: unknown, right: unknown): boolean {
  if (left === right) return true;
  if (typeof left !== "object" || typeof right !== "object" || left === null || right === null) return false;
  if (Array.isArray(left) !== Array.isArray(right)) return false;
  const leftKeys = Object.keys(left);
  const rightRecord = right as Record<string, unknown>;
  if (leftKeys.length !== Object.keys(right).length) return false;
  return leftKeys.every(
    (key) => Object.hasOwn(right, key) && sameJson((left as Record<string, unknown>)[key], rightRecord[key]),
  );
}
