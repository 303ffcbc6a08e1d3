/** Generates scripts from the grammar, each once clean and once with what people add to it. */

import type { Random } from "../../../cli/prove/simulation/random.js";
import { COMMAND_NAMES, describe } from "../../../cli/statements/parsing/grammar.js";

export type Script = { clean: string; noisy: string };

const MARKS = ["#", "--", "//"];
/** The keys and files of the scripts are among these words, so a comment that is read as arguments changes the data. */
const COMMENT_WORDS = [
  "a",
  "b",
  "c",
  "f",
  "g",
  "it's",
  '"',
  "“",
  "{",
  "[1",
  ";",
  ",",
  "del a",
  "; commit",
  "--prefix",
  "(old)",
  "\\",
  ...MARKS,
];
const KEYS = ["a", "b", "c", "#general", "a#", '"#"', "'--'", '"//"', "http://x", '["a",1]', "'two words'"];
const VALUES = ["1", "-5", "tea", "null", '"a # b"', "'; -- c'", '{"a": "# b"}', "[1,\n2]", "#ff0000", "= 3", ...MARKS];
const FILES = ["f", "g", "h/#1"];
/** After these statements a mark would be the first argument, so their comment needs a semicolon. */
const AWAITS_ARGUMENT = /^(scan|keys|ls|trace|step|watch)( --\w+( \S+)?)*$/;
/** The last release has no `--ttl` for `add`. */
const EXAMPLES = COMMAND_NAMES.flatMap((name) => describe(name).examples).filter((one) => !/^add .*--ttl/.test(one));

/** A script that can run has no statement whose result depends on timing. Any other script also has the examples of every command. */
export function generateScript(random: Random, canRun: boolean): Script {
  const lines = times(random, 1, 6, () => {
    if (random.chance(0.15))
      return ["begin", ...times(random, 0, 3, () => operation(random)), random.pick(["commit", "rollback"])];
    if (random.chance(0.15)) return [times(random, 1, 2, () => fileCall(random)).join("; ")];
    return [
      times(random, 1, 3, () => (canRun || random.chance(0.5) ? statement(random) : random.pick(EXAMPLES))).join("; "),
    ];
  }).flat();
  const end = random.pick(["\n", "\r\n"]);
  const noisy = lines.map((line) => withNoise(random, line, end)).join("");
  return { clean: `${lines.join("\n")}\n`, noisy };
}

function times<T>(random: Random, least: number, most: number, make: () => T): T[] {
  return Array.from({ length: random.whole(least, most) }, make);
}

function operation(random: Random): string {
  const [key, file] = [random.pick(KEYS), random.pick(FILES)];
  return random.pick([
    `${random.pick(["put", "SET"])} ${key} ${random.pick(VALUES)}${random.pick(["", "", " --ttl 1d"])}`,
    `put(${key}, 2)`,
    `del ${random.pick([key, ...MARKS])}`,
    `add ${key} ${random.whole(-9, 9)}`,
    `check ${key} ${random.pick(["exists", "absent", "equals 1", "equals #"])}`,
    `write ${file} ${random.pick(['"# title"', "--text --", "--text // --type text/plain"])}`,
    `${random.pick(["mv", "cp"])} ${file} ${random.pick(FILES)}`,
    `rm ${file}`,
  ]);
}

function statement(random: Random): string {
  const keys = times(random, 1, 3, () => random.pick(KEYS)).join(" ");
  const operations = times(random, 1, 3, () => operation(random)).join(random.pick([", ", ",\n  "]));
  return random.pick([
    operation(random),
    operation(random),
    `${random.pick(["del", "get"])} ${keys}`,
    `tx ${operations}${random.pick(["", " --protocol 2pc"])}`,
    `${random.pick(["scan", "keys"])}${random.pick(["", " a", " #", " --limit 2", " # --limit 2"])}`,
    `read ${random.pick(FILES)}`,
  ]);
}

function fileCall(random: Random): string {
  const file = random.pick(FILES);
  return random.pick([`write(${file}, it's # text)`, `writeFile(${file}, f(x))`, `read(${file})`, `delete(${file})`]);
}

function withNoise(random: Random, line: string, end: string): string {
  const blank = (): string => random.pick([" ", "  ", "\t"]);
  const comment = (): string =>
    [random.pick(MARKS), ...times(random, 0, 4, () => random.pick(COMMENT_WORDS))].join(" ");
  const before = times(random, 0, 2, () => random.pick(["", blank(), comment(), "#!ayes"]) + end).join("");
  const body = line.replaceAll(",\n  ", () => `,${random.pick(["", blank() + comment()])}\n  `).replaceAll("\n", end);
  const hasSemicolon = AWAITS_ARGUMENT.test(line.split("; ").at(-1) ?? "") || random.chance(0.3);
  return `${before}${body}${hasSemicolon ? ";" : ""}${random.pick(["", blank(), blank() + comment(), blank() + comment()])}${end}`;
}
