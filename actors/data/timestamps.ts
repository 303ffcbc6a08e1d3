/** Adds times to operations. They come from one clock, so that they are the same at all replicas. */

import type { Millis, Operation } from "../transaction.js";
import { dated, isUndated } from "./file.js";
import { lifetimeOf } from "./operations.js";

/** Whether an operation needs a time that it does not name. */
export function isTimed(operation: Operation): boolean {
  return lifetimeOf(operation).ttlMs !== undefined || (operation.op === "put" && isUndated(operation));
}

/** Adds when keys expire, and when files were written. */
export function stamped(operations: Operation[], now: Millis): Operation[] {
  if (!operations.some(isTimed)) return operations;
  return withExpiry(operations, now).map((operation) => {
    const lacksDate = operation.op === "put" && operation.ttlMs === undefined && isTimed(operation);
    return lacksDate ? dated(operation, now) : operation;
  });
}

/** Adds when keys expire. An operation with such a time keeps it. */
export function withExpiry(operations: Operation[], now: Millis): Operation[] {
  if (!operations.some(lacksExpiry)) return operations;
  return operations.map((operation) => {
    return lacksExpiry(operation) ? { ...operation, expiresAt: Math.ceil(now + operation.ttlMs) } : operation;
  });
}

function lacksExpiry(operation: Operation): operation is Extract<Operation, { ttlMs?: Millis }> & { ttlMs: Millis } {
  const { ttlMs, expiresAt } = lifetimeOf(operation);
  return ttlMs !== undefined && expiresAt === undefined;
}
