/** Judges programs that others have written: plays scripts with each, several at once if asked, in a new folder each time. */

import { existsSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve, sep } from "node:path";
import { childEnvironment } from "../../../runtime/support/child-programs.js";
import { messageOf } from "../../../runtime/support/thrown-values.js";

/** What a submission has in its folder. */
export const PROGRAMS = ["process", "stopall", "participant"] as const;

export type Case = {
  name: string;
  /** Plays it with the programs in a folder, on ports of its own. Rejects with the line that is wrong, and why. */
  play(folder: string, lane: number): Promise<void>;
};

/** A folder with programs, and the scripts for them. */
export type Submission = { name: string; folder: string; cases: readonly Case[] };

/** `why` is the line that failed and what was observed. `mistake` is what that means, if the script says so. */
export type Verdict = {
  submission: string;
  script: string;
  passed: boolean;
  seconds: number;
  why: string;
  mistake?: string;
};

export type GradingOptions = {
  /** How many scripts at once. Lane 0 has the ports that the scripts name. */
  lanes: number;
  firstLane?: number;
  judged(verdict: Verdict): void;
};

/** It is named by as much of the end of its path as tells it from the others: `ann/hw3` beside `bob/hw3`. */
export function submissionIn(folder: string, cases: readonly Case[], all: readonly string[] = []): Submission {
  const path = resolve(folder);
  const others = all.map((other) => resolve(other)).filter((other) => other !== path);
  const parts = path.split(sep);
  const ends = parts.map((_, index) => parts.slice(-index - 1).join(sep));
  const name = ends.find((end) => !others.some((other) => other.endsWith(sep + end))) ?? path;
  return { name, folder: path, cases };
}

/** Judges one submission after the other. */
export async function grade(submissions: readonly Submission[], options: GradingOptions): Promise<Verdict[]> {
  const left = submissions.flatMap((submission) => submission.cases.map((script) => ({ submission, script })));
  const verdicts: Verdict[] = [];
  const { lanes, firstLane = 0, judged } = options;
  const lane = async (number: number) => {
    for (let next = left.shift(); next; next = left.shift()) {
      const verdict = await judge(next.submission, next.script, number);
      verdicts.push(verdict);
      judged(verdict);
    }
  };
  await Promise.all(Array.from({ length: lanes }, (_, number) => lane(firstLane + number)));
  return verdicts;
}

async function judge({ name: submission, folder }: Submission, script: Case, lane: number): Promise<Verdict> {
  const place = mkdtempSync(join(tmpdir(), "ayes-grade-"));
  for (const program of PROGRAMS) {
    const path = join(folder, program);
    if (existsSync(path)) symlinkSync(path, join(place, program));
  }
  const begun = performance.now();
  const { why, mistake } = await script.play(place, lane).then(
    () => ({ why: "", mistake: undefined }),
    (error: unknown) => ({ why: messageOf(error), mistake: error instanceof WrongLine ? error.mistake : undefined }),
  );
  rmSync(place, { recursive: true, force: true });
  const seconds = (performance.now() - begun) / 1000;
  return { submission, script: script.name, passed: why === "", seconds, why, ...(mistake && { mistake }) };
}

/** The variables of a program that is judged: those of this one, without settings of Ayes, and without a proxy before us. */
export function environmentOf(more: Readonly<Record<string, string>> = {}): Record<string, string | undefined> {
  const own = Object.entries(childEnvironment()).filter(([name]) => !name.startsWith("AYES_"));
  return { ...Object.fromEntries(own), no_proxy: "127.0.0.1", NO_PROXY: "127.0.0.1", ...more };
}

/** Says which line of a script is wrong. */
export class WrongLine extends Error {
  readonly mistake: string | undefined;

  constructor(number: number, line: string, why: string, mistake?: string) {
    super(`line ${number}, ${line}: ${why}`);
    this.mistake = mistake;
  }
}
