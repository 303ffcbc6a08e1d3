/**
 * Selects the test files that a change can affect, with the most closely related first. Most tests import the whole package, so
 * imports alone give no useful order. A test also ranks high if it shares rare words with the change.
 */

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { IS_SOURCE, type References, referencesOf } from "./references.js";

/** These files decide how every test is built. */
export const BUILD_FILES: readonly string[] = [
  "package.json",
  "package-lock.json",
  "cli/build/bundle.ts",
  "test/runner/library.ts",
  "test/runner/bundle.ts",
];
/** The files of one folder tend to fail together, so each counts this much less than the one before it. */
const SAME_FOLDER = 0.8;
/** Words count as equal if this many letters agree, as in "migrate" and "migration". */
const STEM_LETTERS = 6;

export type Affected = { file: string; reason: string };
type Source = References & { words: Set<string> };
type Sources = ReadonlyMap<string, Source>;
/** `distance` counts the references from the test to the changed file. It is infinite if the test does not name that file. */
type Link = { distance: number; reason: string };
type Candidate = Link & { file: string; words: string[] };

/** Compares the working tree, with its untracked files, with `revision`. All paths are relative to `root`. */
export function affectedTests(root: string, revision: string, tests: readonly string[]): Affected[] {
  const git = (...words: string[]): string =>
    execFileSync("git", words, { cwd: root, encoding: "utf8", maxBuffer: 2 ** 30, stdio: "pipe" });
  const paths = (output: string): string[] => output.split("\0").filter(Boolean);
  const codeOf = (path: string): string =>
    IS_SOURCE.test(path) && existsSync(join(root, path)) ? readFileSync(join(root, path), "utf8") : "";
  const untracked = paths(git("ls-files", "-z", "--others", "--exclude-standard"));
  const changed = [...paths(git("diff", "-z", "--name-only", "--no-renames", revision, "--")), ...untracked];
  const known = new Set([...paths(git("ls-files", "-z")), ...changed]);
  const sources = new Map<string, Source>();
  for (const path of known) {
    const code = codeOf(path);
    sources.set(path, { ...referencesOf(path, code, known), words: wordsOf(`${path} ${code}`) });
  }
  const lines = git("diff", "--no-color", "--no-ext-diff", "--unified=0", revision, "--").match(/^[+-].*/gm) ?? [];
  const changedWords = [...wordsOf([...changed, ...lines, ...untracked.map(codeOf)].join("\n"))];
  const candidates = tests.flatMap((file): Candidate[] => {
    const used = usedBy(file, sources);
    const link = linkOf(used, changed, sources);
    const testCode = [...used.keys()].filter((path) => path.startsWith("test/")).map((path) => sources.get(path));
    return link
      ? [{ ...link, file, words: changedWords.filter((word) => testCode.some((one) => one?.words.has(word))) }]
      : [];
  });
  return ranked(candidates, wordsOf(changed.join(" ")));
}

/** Splits identifiers, so that `claimJobs` matches "claim a job". */
function wordsOf(text: string): Set<string> {
  return new Set(
    text
      .match(/[A-Z]?[a-z]{3,}|[A-Z]{3,}/g)
      ?.map((word) => word.toLowerCase().slice(0, STEM_LETTERS).replace(/s$/, "")),
  );
}

/** Returns the distance of every file that a test refers to, nearest first. */
function usedBy(test: string, sources: Sources): Map<string, number> {
  const distances = new Map([[test, 0]]);
  for (const [path, distance] of distances) {
    for (const next of sources.get(path)?.files ?? []) if (!distances.has(next)) distances.set(next, distance + 1);
  }
  return distances;
}

function linkOf(used: ReadonlyMap<string, number>, changed: readonly string[], sources: Sources): Link | undefined {
  for (const [path, distance] of used) {
    if (changed.includes(path)) return { distance, reason: distance === 0 ? "has changed" : `uses ${path}` };
  }
  const folders = [...used.keys()].flatMap((path) => sources.get(path)?.folders ?? []);
  const read = changed.find(
    (path) => affectsAll(path) || folders.some((folder) => folder === "." || path.startsWith(`${folder}/`)),
  );
  return read === undefined ? undefined : { distance: Number.POSITIVE_INFINITY, reason: `may depend on ${read}` };
}

function affectsAll(path: string): boolean {
  return BUILD_FILES.includes(path) || /^(\w+\/)?tsconfig\.json$/.test(path);
}

/** Rates the words that each test shares with the change, from 0 to 1. A word that few tests have counts most. */
function similarities(shared: readonly (readonly string[])[]): number[] {
  const counts = new Map<string, number>();
  for (const word of shared.flat()) counts.set(word, (counts.get(word) ?? 0) + 1);
  // This is the inverse document frequency. It is squared as in the product of two TF-IDF vectors.
  const weightOf = (word: string): number => Math.log(shared.length / (counts.get(word) ?? 1)) ** 2;
  const lengths = shared.map((words) => Math.sqrt(words.reduce((sum, word) => sum + weightOf(word), 0)));
  const best = Math.max(1, ...lengths);
  return lengths.map((length) => length / best);
}

/** Changed tests come first. For the others, a short distance, similar code and a similar path each give up to one point. */
function ranked(candidates: readonly Candidate[], pathWords: ReadonlySet<string>): Affected[] {
  const byCode = similarities(candidates.map(({ words }) => words));
  const byPath = similarities(candidates.map(({ file }) => [...wordsOf(file)].filter((word) => pathWords.has(word))));
  const scored = candidates.map((one, place) => ({
    ...one,
    score: 1 / one.distance + (byCode[place] ?? 0) + (byPath[place] ?? 0),
  }));
  const byScore = (one: { score: number }, other: { score: number }): number => other.score - one.score || 0;
  const discounts = new Map<string, number>();
  for (const one of scored.sort(byScore)) {
    const discount = discounts.get(posix.dirname(one.file)) ?? 1;
    one.score *= discount;
    discounts.set(posix.dirname(one.file), discount * SAME_FOLDER);
  }
  return scored.sort(byScore).map(({ file, reason }) => ({ file, reason }));
}
