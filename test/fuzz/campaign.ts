/** A search for an input that breaks a promise, by fast-check: how many cases, from which seed, and what was found. */

import * as fc from "fast-check";

export type Campaign = {
  /** How many cases. */
  runs: number;
  seed: number;
  /** Hears how many cases are done. */
  progress?(done: number): void;
};

/** The smallest input that still broke it. `seed` and `path` bring it back. */
export type Finding = { seed: number; path: string; input: string; why: string };

/** One kind of input, against the real thing. Whatever it starts it also ends. */
export type Part = (campaign: Campaign) => Promise<Finding | undefined>;

export type Trial<Input> = {
  input: fc.Arbitrary<Input>;
  /** Throws when a promise is broken. */
  check(input: Input): void | Promise<void>;
  /** Cases in one input: 1 unless told. */
  size?: number;
};

export async function search<Input>(
  { runs, seed, progress }: Campaign,
  { input, check, size = 1 }: Trial<Input>,
): Promise<Finding | undefined> {
  let done = 0;
  const property = fc.property(input, async (value) => {
    await check(value);
    done += size;
    progress?.(done);
  });
  let found: Finding | undefined;
  const onAllRunsComplete = (details: fc.RunDetails<[Input]>): void => {
    if (details.failed) found = findingOf(details);
  };
  const numRuns = Math.max(1, Math.ceil(runs / size));
  // The default plugin would throw instead.
  await fc.assert(property, { numRuns, seed, noDefaultPlugins: true, plugins: [() => ({ onAllRunsComplete })] });
  return found;
}

function findingOf<Input>(details: fc.RunDetails<[Input]>): Finding {
  const { counterexample, counterexamplePath, errorInstance } = details;
  const why = errorInstance instanceof Error ? (errorInstance.stack ?? errorInstance.message) : String(errorInstance);
  return { seed: details.seed, path: counterexamplePath ?? "", input: fc.stringify(counterexample?.[0]), why };
}

/** Fails with this sentence unless it holds. */
export function demand(holds: boolean, sentence: string): asserts holds {
  if (!holds) throw new Error(sentence);
}
