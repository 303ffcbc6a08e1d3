/** The two formats of the test runner's output: a report for people, and raw TAP for programs. */

import type { Ended, Totals } from "./test-file.js";

export type Format = {
  /** Begins a run of this many files. */
  opening(files: number): string;
  /** Reports a file that has ended. `place` counts from 1. */
  file(ended: Ended, place: number): string;
  /** Formats any other line. */
  remark(line: string): string;
  /** Ends the run. */
  closing(totals: Totals): string;
};

const SUBTEST = /^( *)# Subtest: /;
const PASSED = /^( *)ok \d/;
/** A passed test of `scenarios/table.ts`. A skipped test has another remark than its time. */
const REQUIREMENT = /^ok \d+ - requirement: ([^#\n]*?)(?: # time=.*)?$/gm;
/** An empty line, a plan, or a stack frame inside of tap. */
const NOISE = /^\s*$|^ *1\.\.\d+$|node_modules\/tap\/index\.js:\d+:\d+\)?$/;

export const READABLE: Format = {
  opening: () => "",
  file: ({ file, passed, totals, tookMs, output }) => {
    const counts = [`${totals.pass} passed`];
    if (totals.fail > 0) counts.push(`${totals.fail} failed`);
    if (totals.skip > 0) counts.push(`${totals.skip} skipped`);
    const requirements = [...output.matchAll(REQUIREMENT)].map(([, words]) => `     ok: ${words}\n`);
    return `${passed ? "ok  " : "FAIL"} ${file}: ${counts.join(", ")} (${seconds(tookMs)})\n${requirements.join("")}`;
  },
  remark: (line) => `${line}\n`,
  closing: ({ pass, fail }) => `${pass} passed, ${fail} failed\n`,
};

export const TAP: Format = {
  opening: (files) => `TAP version 14\n1..${files}\n`,
  file: ({ file, output, passed, tookMs }, place) => {
    const lines = output.trimEnd().replaceAll(/^(?=.)/gm, "    ");
    return `# Subtest: ${file}\n${lines}\n${passed ? "ok" : "not ok"} ${place} - ${file} # time=${Math.round(tookMs)}ms\n\n`;
  },
  remark: (line) => `# ${line}\n`,
  closing: (totals) => {
    const counted = Object.entries(totals).filter(([kind, count]) => count > 0 || kind === "total" || kind === "pass");
    return `# { ${counted.map(([kind, count]) => `${kind}: ${count}`).join(", ")} }\n`;
  },
};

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
