/** Frees the copies of a large write early. V8 lets 64 MB of unused buffers gather in each thread, whatever the size of the machine. */

import { getHeapStatistics } from "node:v8";
import { runInNewContext } from "node:vm";

const LARGE_BYTES = 4 * 1024 * 1024;
/** A collection takes time in proportion to the heap, so a write must be this share of the heap to justify one. */
const LEAST_SHARE = 1 / 16;

let collect: (() => void) | undefined;

/** Collects this thread's garbage after the current task, if `bytes` is large. Does nothing in a process without `--expose-gc`. */
export function collectGarbageAfter(bytes: number): void {
  if (bytes < LARGE_BYTES || bytes < LEAST_SHARE * getHeapStatistics().used_heap_size) return;
  // A server sets the flag after its threads have started, so only a new context has the function.
  collect ??= runInNewContext("globalThis.gc");
  if (collect) setImmediate(collect);
}
