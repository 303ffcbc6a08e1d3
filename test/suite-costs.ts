/** Reports where a run of the tests spent its processor time. On a busy machine, that time varies much less than the elapsed time. */

import { dirname, relative, sep } from "node:path";
import type { Ended } from "./test-file.js";

export type Cost = Pick<Ended, "file" | "workedMs" | "tookMs">;

const FILES_NAMED = 20;

/** Returns no lines if the system did not report processor times. */
export function costLines(costs: readonly Cost[]): string[] {
  const totalMs = costs.reduce((sum, { workedMs }) => sum + workedMs, 0);
  if (totalMs === 0) return [];
  const byFolder = new Map<string, number>();
  for (const { file, workedMs } of costs) byFolder.set(folderOf(file), (byFolder.get(folderOf(file)) ?? 0) + workedMs);
  const folders = [...byFolder].sort(([, one], [, other]) => other - one);
  const files = [...costs].sort((one, other) => other.workedMs - one.workedMs).slice(0, FILES_NAMED);
  const share = (ms: number): string => `${Math.round((100 * ms) / totalMs)} %`.padStart(9);
  return [
    `processor time by folder: ${(totalMs / 60_000).toFixed(1)} min in all`,
    ...folders.map(([folder, ms]) => `${seconds(ms)}${share(ms)}  ${folder}`),
    `the ${files.length} most expensive files, with their processor time and their elapsed time:`,
    ...files.map(({ file, workedMs, tookMs }) => `${seconds(workedMs)}${seconds(tookMs)}  ${file}`),
  ];
}

/** `test/runtime` holds half of all files, so it is divided one level further. */
function folderOf(file: string): string {
  const names = relative("", dirname(file)).split(sep);
  return names.slice(0, names[1] === "runtime" ? 3 : 2).join("/") || ".";
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`.padStart(9);
}
