/** Makes PGlite cheaper in a process that runs it only briefly. */

import { setFlagsFromString } from "node:v8";

/** V8's optimizing compiler spends ten seconds of processor time on PGlite, which no test runs long enough to gain back. */
export function compilePgliteCheaply(): void {
  setFlagsFromString("--no-wasm-tier-up");
  setFlagsFromString("--no-wasm-dynamic-tiering");
}
