/** Decides which files `.ci/run` runs, and with which version of PostgreSQL. README.md states the rules. */

import { spawnSync } from "node:child_process";
import { sample } from "../sample.js";
import { SHORT_CLUSTER_FILES, SHORT_SUITE, SUBJECTS, VERIFIED } from "./costs.js";

/** In the gate, the newest PostgreSQL runs one of this many files of the short suite. */
const NEWEST_STRIDE = 6;
/** These files depend most on the version of PostgreSQL, so `--all` also runs them on the newest. */
const VERSIONED =
  /^test\/(contract\/|package\/|workload\/two-databases\.|runtime\/addons\/jobs\/tables\/tenant-sends\.)/;
/** With `--every-case`, these files give the model checker its larger bounds. */
const EXPLORER = /^test\/cli\/prove\/exploration\//;

export type Pass = { postgres: "debian" | "newest"; options: string[]; files: string[] };

/** The paths are relative to the root of the project. `runsAll` is the depth of `.ci/run --all`. */
export function passesOf(files: readonly string[], runsAll: boolean): Pass[] {
  const sampled = sample([...SHORT_SUITE.keys()], { stride: NEWEST_STRIDE });
  const isOnNewest = (file: string): boolean =>
    runsAll ? SHORT_SUITE.has(file) || VERSIONED.test(file) : sampled.includes(file);
  const passes: Pass[] = [
    { postgres: "debian", options: [], files: [...files] },
    { postgres: "newest", options: [], files: files.filter(isOnNewest) },
    {
      postgres: "debian",
      options: ["--late-commits"],
      files: files.filter((file) => SHORT_CLUSTER_FILES.includes(file)),
    },
    { postgres: "debian", options: ["--every-case"], files: files.filter((file) => runsAll && EXPLORER.test(file)) },
  ];
  return passes.filter((each) => each.files.length > 0);
}

/** The expensive files that need not run, because neither they nor their subjects differ from `verified`. Without that commit, all run. */
export function unaffectedFiles(root: string, verified: string = VERIFIED): string[] {
  const git = (...words: string[]) => spawnSync("git", words, { cwd: root, encoding: "utf8" });
  const diff = git("diff", "-z", "--name-only", "--no-renames", verified, "--");
  if (diff.status !== 0) return [];
  const changed = `${diff.stdout}${git("ls-files", "-z", "--others", "--exclude-standard").stdout}`.split("\0");
  const hasChanged = (start: string): boolean => changed.some((path) => path.startsWith(start));
  return [...SUBJECTS].filter(([file, paths]) => ![file, ...paths].some(hasChanged)).map(([file]) => file);
}
