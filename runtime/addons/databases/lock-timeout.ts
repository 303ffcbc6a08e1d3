/**
 * Limits how long a branch waits for a lock. No database sees that two functions wait for each other over two of them: so one
 * gives up well within its time, and runs again.
 */

const SHARE = 0.25;

export function lockMsOf(deadlineMs: number): number {
  return Math.max(1, Math.ceil(deadlineMs * SHARE));
}
