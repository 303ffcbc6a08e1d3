/**
 * Keeps Node from raising the errors that Ayes reports in another way. Marking a promise as handled is not enough, because the application
 * derives other promises from it, as with `Promise.all`, and may await those much later.
 */

import { interceptRejections } from "./rejections.js";

/** For each error, the promises that have rejected with it and have no listener. */
const unhandled = new WeakMap<object, Set<unknown>>();
const reasons = new WeakMap<object, object[]>();
let isIntercepting = false;

/** From now on, no promise that rejects with this error counts as an unhandled rejection. */
export function takeResponsibilityFor(error: unknown): void {
  if (typeof error !== "object" || error === null || unhandled.has(error)) return;
  unhandled.set(error, new Set());
  if (!isIntercepting) interceptRejections(claim);
  isIntercepting = true;
}

/** Whether a promise has rejected with this error, and still has no listener. */
export function isUnhandled(error: unknown): boolean {
  return Boolean(unhandled.get(error as object)?.size);
}

function claim(event: string | symbol, [first, promise]: readonly unknown[]): boolean {
  if (event === "rejectionHandled") {
    for (const error of reasons.get(first as object) ?? []) unhandled.get(error)?.delete(first);
    return reasons.has(first as object);
  }
  if (event !== "unhandledRejection") return false;
  const errors = membersOf(first) as object[];
  if (typeof promise !== "object" || !promise || !errors.every((error) => unhandled.has(error))) return false;
  for (const error of errors) unhandled.get(error)?.add(promise);
  reasons.set(promise, errors);
  return true;
}

/** `Promise.any` rejects with an aggregate of the errors that it has received. */
function membersOf(error: unknown): unknown[] {
  const isOfAny = error instanceof AggregateError && error.message === "All promises were rejected";
  return isOfAny && error.errors.length > 0 && !unhandled.has(error) ? error.errors.flatMap(membersOf) : [error];
}
