/** Makes PGlite cheaper in a process that runs it only briefly. */

import { setFlagsFromString } from "node:v8";

/** V8's optimizing compiler spends ten seconds of processor time on PGlite, which no test runs long enough to gain back. */
export const PGLITE_FLAGS: readonly string[] = ["--no-wasm-tier-up", "--no-wasm-dynamic-tiering"];

export function compilePgliteCheaply(): void {
  for (const flag of PGLITE_FLAGS) setFlagsFromString(flag);
}
