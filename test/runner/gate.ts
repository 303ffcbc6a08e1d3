/** Decides which files `.ci/run` runs, and with which versions of Node and PostgreSQL. README.md states the rules. */

import { spawnSync } from "node:child_process";
import { LIBRARIES_NODE } from "../requirements.js";
import { sample } from "../sample.js";
import { SHORT_CLUSTER_FILES, SHORT_SUITE, SUBJECTS, VERIFIED } from "./costs.js";

/** The supported major versions, oldest first. */
export const NODES: readonly number[] = [20, 22, 24, 26];
/** From this version of Node on, a pass has the newest PostgreSQL instead of Debian's. */
const NEWEST_POSTGRES_FROM = 24;
/** In the gate, the newest Node runs one of this many files of the short suite. */
const NEWEST_STRIDE = 6;
/** These files depend most on the versions of Node and PostgreSQL, so `--all` also runs them on the newest. */
const VERSIONED = /^test\/(contract\/|package\/|workload\/two-databases\.|runtime\/jobs\/tables\/tenant-sends\.)/;
/** These files load the newest client libraries. A file that is missing here fails on the oldest Node, and is not skipped. */
const WITH_LIBRARIES = [
  /^test\/(examples\/projects|combinations\/(runs|sessions))\//,
  /^test\/(combinations\/files|workload\/(embedded|postgres))\./,
  /^test\/runtime\/(jobs\/tables\/(orm-sends|tenant-sends|wake-ups)|uploads\/libraries)\./,
  /^test\/runtime\/participants\/(keep-alive|pool-queue-libraries|database\/(open-streams|private-members)|postgres\/(newer-libraries|roles))\./,
];
/** This file lists the methods of the SQLite drivers, and neither version of Node loads all of those drivers. */
const ON_OLDEST_AND_NEWEST = "test/runtime/participants/database/lent-methods.test.ts";
/** With `--every-case`, these files give the model checker its larger bounds. */
const EXPLORER = /^test\/cli\/prove\/exploration\//;

export type Pass = { node: number; postgres: "debian" | "newest"; options: string[]; files: string[] };

/** The paths are relative to the root of the project. `runsAll` is the depth of `.ci/run --all`. */
export function passesOf(files: readonly string[], runsAll: boolean): Pass[] {
  const [oldest = 0, newest] = [NODES[0], NODES.at(-1)];
  const onNewest = [ON_OLDEST_AND_NEWEST, ...sample([...SHORT_SUITE.keys()], { stride: NEWEST_STRIDE })];
  const isOn = (node: number, file: string): boolean =>
    node === (WITH_LIBRARIES.some((pattern) => pattern.test(file)) ? LIBRARIES_NODE : oldest) ||
    (node === newest && (onNewest.includes(file) || (runsAll && VERSIONED.test(file)))) ||
    (runsAll && SHORT_SUITE.has(file));
  const pass = (node: number, chosen: readonly string[], ...options: string[]): Pass => ({
    node,
    postgres: node >= NEWEST_POSTGRES_FROM ? "newest" : "debian",
    options,
    files: files.filter((file) => chosen.includes(file)),
  });
  const filesOn = (node: number): string[] => files.filter((file) => isOn(node, file));
  const explored = files.filter((file) => runsAll && EXPLORER.test(file));
  return [
    ...NODES.map((node) => pass(node, filesOn(node))),
    pass(oldest, SHORT_CLUSTER_FILES, "--late-commits"),
    pass(oldest, explored, "--every-case"),
  ].filter((each) => each.files.length > 0);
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
