/** Measures the memory that the kernel cannot take back without swap, which is what gets a process killed. Needs Linux. */

import { readdirSync, readFileSync } from "node:fs";
import { tryOr } from "../../runtime/support/thrown-values.js";

const SAMPLE_MS = 50;

const textOf = (path: string) => tryOr("", () => readFileSync(`/proc/${path}`, "utf8"));

function treeOf(pid: number): number[] {
  const threads = tryOr([], () => readdirSync(`/proc/${pid}/task`));
  const children = threads.flatMap((thread) => textOf(`${pid}/task/${thread}/children`).split(" ").filter(Boolean));
  return [pid, ...children.map(Number).flatMap(treeOf)];
}

/** In MiB, for these processes and all that they have started. */
export function privateMemory(pids: readonly number[]): number {
  const sizes = pids
    .flatMap(treeOf)
    .flatMap((pid) => [...textOf(`${pid}/status`).matchAll(/Rss(?:Anon|Shmem):\s+(\d+)/g)]);
  return sizes.reduce((sum, [, kib]) => sum + Number(kib), 0) / 1024;
}

export async function peakDuring(pids: readonly number[], work: () => Promise<unknown>, everyMs = SAMPLE_MS) {
  let peak = privateMemory(pids);
  const timer = setInterval(() => {
    peak = Math.max(peak, privateMemory(pids));
  }, everyMs);
  await work().finally(() => clearInterval(timer));
  return peak;
}
