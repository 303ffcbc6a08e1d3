/** Which known word a mistyped one was probably meant to be. */

import { distance } from "fastest-levenshtein";

/** The candidate with the fewest edits, if it is near enough to be worth naming. */
export function nearest(word: string, candidates: Iterable<string>): string | undefined {
  const typed = word.toLowerCase();
  let best: { candidate: string; count: number } | undefined;
  for (const candidate of candidates) {
    const count = edits(typed, candidate.toLowerCase());
    if (!best || count < best.count) best = { candidate, count };
  }
  if (!best) return undefined;
  const limit = Math.max(1, Math.floor(Math.max(typed.length, best.candidate.length) * 0.4));
  return best.count <= limit ? best.candidate : undefined;
}

/** A hint to append to an error; empty when nothing is near. */
export function didYouMean(word: string, candidates: Iterable<string>): string {
  const found = nearest(word, candidates);
  return found === undefined ? "" : `. Did you mean ${found}?`;
}

/** Counts insertions, deletions and replacements. A word with two letters swapped counts as one edit. */
export function edits(left: string, right: string): number {
  // A very long word is no misspelt one, and its distance would take long.
  if (Math.abs(left.length - right.length) > 8) return Number.POSITIVE_INFINITY;
  const count = distance(left, right);
  return count === 2 && [...left].sort().join() === [...right].sort().join() ? 1 : count;
}
