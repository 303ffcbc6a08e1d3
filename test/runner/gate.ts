/** Decides which files `.ci/run` runs, and with which versions of Node and PostgreSQL. README.md states the rules. */

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { LIBRARIES_NODE } from "../requirements.js";
import { TURN_FILE, TURNS } from "../turn.js";
import { SHORT_CLUSTER_FILES, SHORT_SUITE } from "./costs.js";

/** The supported major versions, oldest first. Their count must share no factor with `TURNS`, so that each meets every turn. */
export const NODES: readonly number[] = [20, 22, 24, 26];
/** From this version of Node on, a pass has the newest PostgreSQL instead of Debian's. */
const NEWEST_POSTGRES_FROM = 24;
/** These files run in every gate, because they have found most faults or guard a promise to our users. */
const ALWAYS = [
  /^test\/cli\/prove\/(simulation|exploration)\//,
  /^test\/(golden|storage|differential|formats|machines\/advice)\//,
  /^test\/workload\/(cluster|postgres)\./,
  /^test\/compat\/solutions\./,
  /^test\/runtime\/server\/access\/|\/(token-command|certificates)\./,
  /^test\/documents\/(?!.*\.long\.)/,
];
/** The explorer's larger bounds take minutes each, so only `--all` runs them. The gate has the same rows with smaller bounds. */
export const ONLY_WITH_ALL = /^test\/cli\/prove\/exploration\/requests\/large-/;
/** These files depend most on the versions of Node and PostgreSQL, so the versions take turns at them. */
const VERSIONED = /^test\/(contract\/|package\/|workload\/two-databases\.|runtime\/jobs\/tables\/tenant-sends\.)/;
/** These files load the newest client libraries. A file that is missing here fails on the oldest Node, and is not skipped. */
const WITH_LIBRARIES = [
  /^test\/(examples\/projects|combinations\/(runs|sessions))\//,
  /^test\/(combinations\/files|releases\/releases|workload\/(embedded|postgres))\./,
  /^test\/runtime\/(jobs\/tables\/(orm-sends|tenant-sends|wake-ups)|uploads\/libraries)\./,
  /^test\/runtime\/participants\/(keep-alive|database\/(open-streams|private-members)|postgres\/(newer-libraries|roles))\./,
];
/** This file lists the methods of the SQLite drivers, and neither version of Node loads all of those drivers. */
const ON_OLDEST_AND_NEWEST = "test/runtime/participants/database/lent-methods.test.ts";
/** Any four bytes of a path's hash would do. With these, the three turns cost about the same. */
const HASH_OFFSET = 12;

export type Pass = { node: number; postgres: "debian" | "newest"; options: string[]; files: string[] };
/** `changed` holds the paths that have changed since the number was raised. `runsAll` is the depth of `.ci/run --all`. */
type Depth = { turn: number; changed: ReadonlySet<string>; runsAll: boolean };

/** All paths are relative to the root of the project. */
export function passesOf(allFiles: readonly string[], { turn, changed, runsAll }: Depth): Pass[] {
  const chosen = allFiles.filter(
    (file) => runsAll || (!ONLY_WITH_ALL.test(file) && (changed.has(file) || isDue(file, turn))),
  );
  const [oldest = 0, newest] = [NODES[0], NODES.at(-1)];
  const isOn = (node: number, file: string): boolean => {
    const isOldestOrNewest = node === oldest || node === newest;
    if (SHORT_SUITE.has(file) && (runsAll || isOldestOrNewest)) return true;
    if (file === ON_OLDEST_AND_NEWEST) return isOldestOrNewest;
    const first = WITH_LIBRARIES.some((pattern) => pattern.test(file)) ? LIBRARIES_NODE : oldest;
    if (!VERSIONED.test(file)) return node === first;
    return runsAll ? node === first || node === newest : node === Math.max(first, NODES[turn % NODES.length] ?? 0);
  };
  const byVersion = NODES.map(
    (node): Pass => ({
      node,
      postgres: node >= NEWEST_POSTGRES_FROM ? "newest" : "debian",
      options: [],
      files: chosen.filter((file) => isOn(node, file)),
    }),
  );
  const late: Pass = { node: oldest, postgres: "debian", options: ["--late-commits"], files: [...SHORT_CLUSTER_FILES] };
  return [...byVersion.filter(({ files }) => files.length > 0), late];
}

/** A hash of the path keeps a file in its turn when other files are added, so any `TURNS` consecutive numbers reach it. */
function isDue(file: string, turn: number): boolean {
  if (SHORT_SUITE.has(file) || file === ON_OLDEST_AND_NEWEST || ALWAYS.some((pattern) => pattern.test(file)))
    return true;
  return createHash("sha256").update(file).digest().readUInt32BE(HASH_OFFSET) % TURNS === turn % TURNS;
}

/**
 * Returns the paths that have changed since the number was last raised, including untracked files. The commit that raised the
 * number counts, so committing changes nothing in the result. Throws if the history does not reach back that far.
 */
export function changedSinceRaise(root: string): Set<string> {
  const git = (...words: string[]): string[] =>
    execFileSync("git", words, { cwd: root, encoding: "utf8", stdio: "pipe" })
      .split(/[\0\n]/)
      .filter(Boolean);
  const isUncommitted = git("status", "--porcelain", "--", TURN_FILE).length > 0;
  const [parents] = isUncommitted ? ["HEAD"] : git("log", "-1", "--format=%P", "--", TURN_FILE);
  const base = parents?.split(" ")[0];
  if (!base)
    throw new Error(
      `The history ends before the last change of ${TURN_FILE}. Run "git fetch --unshallow", or use --all.`,
    );
  const untracked = git("ls-files", "-z", "--others", "--exclude-standard");
  return new Set([...git("diff", "-z", "--name-only", base, "--"), ...untracked]);
}
