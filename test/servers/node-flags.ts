/** V8 flags for the processes of tests, which end too soon to gain back the cost of most optimizations. */

import { createRequire } from "node:module";

/**
 * Each thread compiles its own copy of every warm function, which took a quarter of the processor time of a cluster under load.
 * With this flag, V8 optimizes only functions that have run twenty times as long. Later versions of Node do not have the flag.
 */
export const LATE_OPTIMIZATION: readonly string[] = process.versions.node.startsWith("20.")
  ? ["--ticks-before-optimization=60"]
  : [];

/** The flag that passes this process's code cache on to a program that a shell starts. The list is empty without that cache. */
export function codeCacheFlags(): string[] {
  const loaded = Object.keys(createRequire(import.meta.url).cache);
  return loaded.filter((path) => path.endsWith("code-cache.cjs")).map((path) => `--require=${path}`);
}
