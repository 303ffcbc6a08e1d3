/** Runs the programs of a seed, and reduces a program that fails to the shortest one that still does. */

import * as fc from "fast-check";
import { withinOrThrow } from "../../runtime/async/deadline.js";
import { deferred } from "../../runtime/async/deferred.js";

export type Run = {
  seed: number;
  programs: number;
  /** How long a program may take before it counts as hung. */
  hangMs?: number;
  /** Whether the programs after a failure run too. */
  keepsGoing?: boolean;
};
/** Resolves with a report for each failure. */
export type Part = (run: Run) => Promise<string[]>;

/** `name` is new for each run of a program. Throws if the program fails. */
type Check<Line> = (program: Line[], name: string) => Promise<void>;

const HANG_MS = 100_000;
const SHRINK_MS = 120_000;

let runCount = 0;

/** `simpler` returns the lines that can replace a line while a program is reduced. */
export function part<Line>(
  programs: fc.Arbitrary<Line[]>,
  check: Check<Line>,
  simpler: (line: Line) => Line[] = () => [],
): Part {
  return async ({ seed, programs: numRuns, hangMs = HANG_MS, keepsGoing = false }) => {
    const reports: string[] = [];
    const run = (program: Line[]) => failureOf(program, check, hangMs);
    for (const program of await fc.sample<Line[]>(programs, { seed, numRuns, plugins: [fc.unbiased()] })) {
      const failure = await run(program);
      if (failure === undefined) continue;
      const shortest = await shrink({ program, failure }, run, simpler);
      const lines = shortest.program.map((line) => `  ${JSON.stringify(line)}\n`).join("");
      reports.push(`seed ${seed}. The shortest program that fails:\n${lines}${shortest.failure}`);
      if (!keepsGoing) break;
    }
    return reports;
  };
}

async function failureOf<Line>(program: Line[], check: Check<Line>, hangMs: number): Promise<string | undefined> {
  const uncaught = deferred();
  const onUncaught = (error: Error): void => uncaught.reject(new Error(`an uncaught exception: ${error.message}`));
  process.on("uncaughtException", onUncaught);
  runCount += 1;
  try {
    const running = Promise.race([check(program, `p${runCount}`), uncaught.promise]);
    await withinOrThrow(hangMs, running, () => new Error("a call hangs"));
    return undefined;
  } catch (error) {
    return String(Object(error).message);
  } finally {
    process.off("uncaughtException", onUncaught);
  }
}

type Failed<Line> = { program: Line[]; failure: string };

/** The shrinker of fast-check leaves calls that have no part in the failure. */
async function shrink<Line>(
  failed: Failed<Line>,
  run: (program: Line[]) => Promise<string | undefined>,
  simpler: (line: Line) => Line[],
  until = performance.now() + SHRINK_MS,
): Promise<Failed<Line>> {
  const { program } = failed;
  const shorter = program.map((_, index) => program.toSpliced(index, 1));
  const plainer = program.flatMap((line, index) => simpler(line).map((other) => program.with(index, other)));
  for (const candidate of [...shorter, ...plainer]) {
    const failure = performance.now() < until ? await run(candidate) : undefined;
    if (failure !== undefined) return shrink({ program: candidate, failure }, run, simpler, until);
  }
  return failed;
}
