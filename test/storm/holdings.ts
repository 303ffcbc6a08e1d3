/** What a process holds at a moment: all that must not become more by starting and ending nodes. */

import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export type Holdings = {
  files: number;
  threads: number;
  processes: number;
  /** What keeps the event loop busy: timers, ports, sockets. */
  handles: number;
  /** In the data folder and beside it. */
  entries: number;
  heapBytes: number;
};

setFlagsFromString("--expose-gc");
export const collect = runInNewContext("gc") as () => void;

const LOOKS = 40;
const LOOK_EVERY_MS = 100;

/** Counts until nothing becomes less any more: what has ended may still be on its way out. */
export async function holdings(folder: string): Promise<Holdings> {
  let least = count(folder);
  for (let [looks, calm] = [0, 0]; looks < LOOKS && calm < 8; looks += 1) {
    await sleep(LOOK_EVERY_MS);
    const now = count(folder);
    const isLess = (Object.keys(now) as (keyof Holdings)[]).some(
      (name) => name !== "heapBytes" && now[name] < least[name],
    );
    calm = isLess ? 0 : calm + 1;
    least = Object.fromEntries(
      Object.entries(now).map(([name, amount]) => [name, Math.min(amount, least[name as keyof Holdings])]),
    ) as Holdings;
  }
  return least;
}

function count(folder: string): Holdings {
  collect();
  const threads = readdirSync("/proc/self/task");
  const children = threads.map((thread) => readText(`/proc/self/task/${thread}/children`)).join(" ");
  return {
    files: readdirSync("/proc/self/fd").length,
    threads: threads.length,
    processes: children.split(" ").filter((pid) => pid !== "").length,
    handles: process.getActiveResourcesInfo().length,
    entries: readdirSync(folder, { recursive: true }).length,
    heapBytes: process.memoryUsage().heapUsed,
  };
}

/** A thread may end while it is looked at. */
function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
