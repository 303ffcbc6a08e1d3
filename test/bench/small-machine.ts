/** Preloaded with `--import`, this makes a process report 512 MiB of memory. `memory.ts` passes the heap limits that V8 would then choose. */

import { ChildProcess } from "node:child_process";
import { setFlagsFromString } from "node:v8";

process.constrainedMemory = () => 512 * 2 ** 20;
// The main heap exists by now. The flag would override the limits of each thread, which the size of a machine does not.
setFlagsFromString("--max-semi-space-size=0");

// Nodes in processes inherit no flags, but V8 would give them the same limit on such a machine, and it grows a small heap more slowly.
const heapLimit = process.execArgv.filter((flag) => flag.startsWith("--max-old-space-size="));
const prototype = ChildProcess.prototype as unknown as { spawn(options: { args: string[] }): unknown };
const { spawn } = prototype;
prototype.spawn = function (options) {
  const [command, ...words] = options.args;
  const isNode = command === process.execPath;
  return spawn.call(this, isNode ? { ...options, args: [command, ...heapLimit, ...words] } : options);
};
