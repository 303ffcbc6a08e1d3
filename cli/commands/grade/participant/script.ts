/** A script for a participant: a line for each thing that its coordinator does, and behind `->` what it has to answer. */

import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";

export type Outcome = "commit" | "abort";

/** `mistake` is the comment at the end of the line. It says what a wrong answer means. */
export type Step = { number: number; text: string; mistake?: string } & (
  | { does: "start" }
  | { does: "kill" }
  | { does: "prepare"; txn: string; puts: Record<string, string>; expected: string }
  | { does: "tell" | "decide"; txn: string; outcome: Outcome }
  | { does: "asked"; txn: string }
  | { does: "get"; key: string; expected: string }
);

export type Script = { name: string; steps: Step[] };

const SUFFIX = ".txt";

/** All scripts of a folder: `NAME.txt`. */
export function readScripts(folder: string): Script[] {
  const names = readdirSync(folder).filter((name) => name.endsWith(SUFFIX));
  return names.sort().map((name) => {
    const path = join(folder, name);
    return { name: basename(name, SUFFIX), steps: parseScript(readFileSync(path, "utf8"), path) };
  });
}

/** Blank lines and those that begin with # are left out. Throws with the line that is no step. */
export function parseScript(script: string, path: string): Step[] {
  return script.split("\n").flatMap((raw, index): Step[] => {
    const line = raw.trim();
    if (line === "" || line.startsWith("#")) return [];
    const [, text = line, mistake] = /^(.*?)\s+#\s+(.+)$/.exec(line) ?? [];
    const step = stepIn(text);
    if (!step) throw new Error(`${path}:${index + 1}: ${JSON.stringify(line)} is not a valid script line`);
    return [{ number: index + 1, text, ...(mistake && { mistake }), ...step }];
  });
}

/** What a step is, without its place. */
type Deed = Step extends infer One ? (One extends Step ? Omit<One, "number" | "text" | "mistake"> : never) : never;

const FORMS: readonly [RegExp, (...words: string[]) => Deed][] = [
  [/^start$/, () => ({ does: "start" })],
  [/^kill$/, () => ({ does: "kill" })],
  [
    /^prepare (\w+)((?: \w+=\S+)+) -> (yes|no)$/,
    (txn = "", puts = "", expected = "") => {
      const pairs = [...puts.matchAll(/(\w+)=(\S+)/g)].map(([, key = "", value = ""]) => [key, value]);
      return { does: "prepare", txn, puts: Object.fromEntries(pairs), expected };
    },
  ],
  [/^(commit|abort) (\w+)$/, (outcome, txn = "") => ({ does: "tell", txn, outcome: outcome as Outcome })],
  [/^decide (\w+) (commit|abort)$/, (txn = "", outcome) => ({ does: "decide", txn, outcome: outcome as Outcome })],
  [/^asked (\w+)$/, (txn = "") => ({ does: "asked", txn })],
  [/^get (\w+) -> (\S+)$/, (key = "", expected = "") => ({ does: "get", key, expected })],
];

function stepIn(line: string): Deed | undefined {
  const plain = line.replace(/\s+/g, " ");
  for (const [form, deedOf] of FORMS) {
    const found = form.exec(plain);
    if (found) return deedOf(...found.slice(1));
  }
  return undefined;
}
