/** Formats the results of the test runner. */

import type { Ended } from "./test-file.js";

const SUBTEST = /^( *)# Subtest: /;
const PASSED = /^( *)ok \d/;
/** A passed test of `scenarios/table.ts`. A skipped test has another remark than its time. */
const REQUIREMENT = /^ok \d+ - requirement: ([^#\n]*?)(?: # time=.*)?$/gm;
/** An empty line, a plan, or a stack frame inside of tap. */
const NOISE = /^\s*$|^ *1\.\.\d+$|node_modules\/tap\/index\.js:\d+:\d+\)?$/;

/** Returns the line of a file that has ended, and a line for each row of the table of requirements that it has passed. */
export function resultLines({ file, passed, totals, tookMs, output }: Ended): string[] {
  const counts = [`${totals.pass} passed`];
  if (totals.fail > 0) counts.push(`${totals.fail} failed`);
  if (totals.skip > 0) counts.push(`${totals.skip} skipped`);
  const requirements = [...output.matchAll(REQUIREMENT)].map(([, words]) => `     ok: ${words}`);
  return [`${passed ? "ok  " : "FAIL"} ${file}: ${counts.join(", ")} (${seconds(tookMs)})`, ...requirements];
}

/** Returns a file's output without the assertions and subtests that have passed. A subtest that never ended keeps its heading. */
export function failureLines(output: string): string[] {
  const kept: string[] = [];
  for (const line of output.split("\n")) {
    const indent = PASSED.exec(line)?.[1];
    if (indent === undefined && !NOISE.test(line)) kept.push(line);
    // A heading stays if its subtest has printed anything else, because that text may explain a later failure.
    if (indent !== undefined && SUBTEST.exec(kept.at(-1) ?? "")?.[1] === indent) kept.pop();
  }
  return kept;
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
