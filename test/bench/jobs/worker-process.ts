/** A worker process of the benchmarks. It runs empty handlers, and reports how many have run and when. */

import { LIBRARIES, type LibraryName } from "./libraries.js";
import type { Workload } from "./workloads.js";

export type Command = { is: "start"; workload: Workload } | { is: "stop"; measuresHeap: boolean };
/** `at` is when the latest handler ran, in milliseconds on the clock that all processes of the machine share. */
export type Report = { is: "ready"; heapBytes: number } | { is: "handled"; count: number; at: number };

const REPORT_MS = 10;

const [name = "", options = ""] = process.argv.slice(2);
const library = await LIBRARIES[name as LibraryName](JSON.parse(options));
let stop: (() => Promise<unknown>) | undefined;
let [count, at] = [0, 0];

function report(message: Report): void {
  process.send?.(message);
}

function flush(): void {
  if (count > 0) report({ is: "handled", count, at });
  count = 0;
}

function handler(): void {
  at = Number(process.hrtime.bigint()) / 1e6;
  count += 1;
  if (count === 1) setTimeout(flush, REPORT_MS);
}

process.on("message", async (command: Command) => {
  if (command.is === "start") {
    stop = await library.work(handler, command.workload);
    return report({ is: "ready", heapBytes: 0 });
  }
  // The heap is measured while the workers still exist.
  if (command.measuresHeap) globalThis.gc?.();
  const heapBytes = process.memoryUsage().heapUsed;
  await stop?.();
  flush();
  report({ is: "ready", heapBytes });
});
process.on("disconnect", () => process.exit());
report({ is: "ready", heapBytes: 0 });
