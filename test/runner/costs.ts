/** Reports where a run of the tests spent its processor time. On a busy machine, that time varies much less than the elapsed time. */

import { readFileSync } from "node:fs";
import { dirname, relative, sep } from "node:path";
import { seconds } from "./report.js";
import type { Ended } from "./test-file.js";

export type Cost = Pick<Ended, "file" | "workedMs" | "tookMs">;

const FILES_NAMED = 20;
const SHORT_LIST = listNamed("short-suite.txt");
const LONG_LIST = listNamed("costs.txt");
/** The median of fewer files says too little about the speed of the machine. */
const FEWEST_COMPARED = 20;
/** A file has outgrown its recorded cost if it takes this much longer. Smaller differences are noise. */
const TOLERANCE = { factor: 1.5, seconds: 2 };

/** The files of `npm test`, each with its measured processor time in seconds. */
export const SHORT_SUITE: ReadonlyMap<string, number> = costsIn(SHORT_LIST);

/** The recorded processor time of every file, in seconds. A new file may be missing. */
export const COSTS: ReadonlyMap<string, number> = costsIn(`${SHORT_LIST}\n${LONG_LIST}`);

/** The expensive files that the gate runs only after a change, each with the beginnings of the paths that it is about. */
export const SUBJECTS: ReadonlyMap<string, string[]> = new Map(
  [...LONG_LIST.matchAll(/^ *[\d.]+ +(\S+) (.+)/gm)].map(([, file = "", paths = ""]) => [file, paths.split(" ")]),
);

/** A commit at which each of those files had passed since the last change of its subjects. */
export const VERIFIED: string = /^verified (\w+)$/m.exec(LONG_LIST)?.[1] ?? "";

/** The files of the short suite that start a cluster. The gate runs them a second time, with late commits. */
export const SHORT_CLUSTER_FILES: readonly string[] = SHORT_LIST.match(/\S+(?= cluster$)/gm) ?? [];

/** Compares each file with the median file, so that a slow machine gives the same report as a fast one. */
export function outgrownLines(costs: readonly Cost[], listed = COSTS): string[] {
  const known = costs.flatMap(({ file, workedMs }) => {
    const expected = listed.get(file);
    return expected && workedMs > 0 ? [{ file, expected, found: workedMs / 1000 }] : [];
  });
  if (known.length < FEWEST_COMPARED) return [];
  const ratios = known.map(({ expected, found }) => found / expected).sort((one, other) => one - other);
  const slowness = ratios[Math.floor(ratios.length / 2)] ?? 1;
  return known
    .filter(({ expected, found }) => found / slowness > TOLERANCE.factor * expected + TOLERANCE.seconds)
    .map(
      ({ file, expected, found }) =>
        `OUTGROWN: ${file} costs ${(found / slowness).toFixed(1)} s, but its line in test/runner says ${expected} s`,
    );
}

/** Says how many files of each folder the short suite has not run. */
export function leftOutLines(files: readonly string[]): string[] {
  if (files.length === 0) return [];
  const counts = new Map<string, number>();
  for (const file of files) counts.set(folderOf(file), (counts.get(folderOf(file)) ?? 0) + 1);
  const folders = [...counts].sort(([, one], [, other]) => other - one);
  return [`left out: ${folders.map(([folder, count]) => `${count} in ${folder}`).join(", ")}`];
}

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
    ...folders.map(([folder, ms]) => `${column(ms)}${share(ms)}  ${folder}`),
    `the ${files.length} most expensive files, with their processor time and their elapsed time:`,
    ...files.map(({ file, workedMs, tookMs }) => `${column(workedMs)}${column(tookMs)}  ${file}`),
  ];
}

function listNamed(name: string): string {
  return readFileSync(new URL(`../../../test/runner/${name}`, import.meta.url), "utf8");
}

function costsIn(list: string): Map<string, number> {
  return new Map([...list.matchAll(/^ *([\d.]+) +(\S+)/gm)].map(([, cost, file = ""]) => [file, Number(cost)]));
}

/** `test/runtime` holds half of all files, so it is divided one level further. */
function folderOf(file: string): string {
  const names = relative("", dirname(file)).split(sep);
  return names.slice(0, names[1] === "runtime" ? 3 : 2).join("/") || ".";
}

function column(ms: number): string {
  return seconds(ms).padStart(9);
}
