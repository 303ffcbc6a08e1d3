/** Exponential backoff: how long to wait after a number of failures in a row. */

export type Backoff = {
  /** The delay after the first failure. It doubles with each further one. */
  firstMs: number;
  maxMs: number;
};

/** `failures` counts from 1. A caller that needs jitter multiplies the result with a random number. */
export function backoffMs({ firstMs, maxMs }: Backoff, failures: number): number {
  return Math.min(maxMs, firstMs * 2 ** (failures - 1));
}
