/** Preloaded with `--import`, this makes a process report 512 MiB of memory. `memory.ts` passes the heap limits that V8 would then choose. */

import { setFlagsFromString } from "node:v8";

process.constrainedMemory = () => 512 * 2 ** 20;
// The main heap exists by now. The flag would override the limits of each thread, which the size of a machine does not.
setFlagsFromString("--max-semi-space-size=0");
