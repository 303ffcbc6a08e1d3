/** Generated words with quotes, backslashes and Windows paths mean what `JSON.parse` or a POSIX shell makes of them, or are refused. */

import { execFileSync, spawnSync } from "node:child_process";
import { Random } from "../../../cli/prove/simulation/random.js";
import { parse } from "../../../cli/statements/parsing/parse.js";
import { pieces } from "../../../cli/statements/parsing/pieces.js";
import { Problem } from "../../../cli/terminal/problem.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { skipWithout } from "../../requirements.js";
import { rounds, seed } from "../../sample.js";
import { contains, t } from "../../tap.js";

const NO_SHELL = skipWithout("sh", spawnSync("sh", ["-c", ":"]).status === 0);

const NAMES = "Exports temp new reports backup files users Users u00e9 2030 june.csv é 本".split(" ");
const ROOTS = ["C:\\", "d:\\", "\\\\server\\", ".\\", "..\\", ""];
/** A backslash can precede each of these characters. Without one, the shell would expand or run many of them. */
const SIGNS = [..." \"'\\/$`;,#@*.-(){}[]&|<>!~%\t\n"];
const JSON_ESCAPES = ['\\"', "\\\\", "\\/", "\\b", "\\f", "\\n", "\\r", "\\t", "\\u00e9", "\\ud83d\\ude00"];
const SHELL_ESCAPES = ['\\"', "\\\\", "\\$", "\\`"];
const DOUBLE_QUOTED = [...NAMES, " ", "'", ";", ", ", "#"];

const random = new Random(seed);
const pick = <T>(items: readonly T[]): T => items[Math.floor(random.next() * items.length)] as T;
const several = (make: () => string): string[] => Array.from({ length: pick([1, 2, 3, 4]) }, make);
const textFrom = (...groups: (readonly string[])[]): string => several(() => pick(pick(groups))).join("");
const path = (): string => pick(ROOTS) + several(() => pick(NAMES)).join("\\");
const escaped = (texts: readonly string[]): string[] => texts.map((text) => `\\${text}`);
const shellPart = (): string =>
  pick([
    `'${textFrom(NAMES, SIGNS).replaceAll("'", "")}'`,
    `"${textFrom(DOUBLE_QUOTED, SHELL_ESCAPES, ["\n"])}"`,
    textFrom(NAMES, escaped(SIGNS.filter((sign) => sign !== "\n"))),
  ]);
/** An escaped apostrophe has its own test, because released scripts use it although neither judge knows it. */
const ESCAPABLE = [...SIGNS.filter((sign) => sign !== "'"), ...NAMES];
const anyEscape = (): string => pick(DOUBLE_QUOTED) + pick(escaped(ESCAPABLE)) + pick(DOUBLE_QUOTED);

/** Only a word that is `optional` may be refused. No word mixes the escapes of both judges, because neither could read it. */
const KINDS: readonly { name: string; make: () => string; optional?: true }[] = [
  { name: "a JSON string", make: () => `"${textFrom(DOUBLE_QUOTED, JSON_ESCAPES)}"` },
  { name: "a word of a shell", make: () => `x${several(shellPart).join("")}y` },
  { name: "a path in single quotes", make: () => `'${path()}${pick(["", "\\"])}'` },
  { name: "a path with doubled backslashes", make: () => JSON.stringify(path() + pick(["", "\\"])) },
  { name: "a path without quotes", make: () => `${path()}.txt` },
  { name: "a path in double quotes", make: () => `"${path()}"`, optional: true },
  { name: "any escape in double quotes", make: () => `"${anyEscape()}"`, optional: true },
];

function readByShell(words: readonly string[]): string[] {
  const input = words.map((word) => `printf '%s\\0' ${word}\n`).join("");
  return execFileSync("sh", { input, encoding: "utf8" }).split("\0").slice(0, -1);
}

/** The keys and values that a script would write, or its errors. */
async function writesOf(script: string): Promise<unknown[]> {
  async function* source(): AsyncGenerator<string> {
    yield script;
  }
  const found: unknown[] = [];
  for await (const { statements = [], problem } of pieces(source())) {
    if (problem) found.push(problem);
    const steps = statements.flatMap((one) => (one.kind === "step" ? [one.step] : "steps" in one ? one.steps : []));
    for (const step of steps) found.push(step.kind === "put" ? [step.key, step.value] : step);
  }
  return found;
}

/** Each form writes the word as a key and as a value. */
const FORMS: readonly ((word: string) => string)[] = [
  (word) => `put ${word} ${word}`,
  (word) => `put(${word}, ${word});`,
  (word) => `tx put ${word} \\\n  ${word}\n`,
  (word) => `put ${word} \\\r\n  ${word}\r\n`,
];

for (const { name, make, optional } of KINDS) {
  t.test(name, { skip: NO_SHELL }, async (t) => {
    const words = Array.from({ length: rounds(200, 5000) }, make);
    const byShell = readByShell(words);
    t.equal(byShell.length, words.length);
    const wrong: unknown[] = [];
    let refused = 0;
    for (const [index, word] of words.entries()) {
      const meant = word.startsWith('"') ? tryOr(byShell[index], () => JSON.parse(word)) : byShell[index];
      const script = pick(FORMS)(word);
      const found = await writesOf(script);
      const [first] = found;
      if (optional && found.length === 1 && first instanceof Problem && /backslash/.test(first.message)) refused += 1;
      else if (JSON.stringify(found) !== JSON.stringify([[meant, { literal: meant }]]))
        wrong.push({ script, meant, found });
    }
    t.same(wrong.slice(0, 3), [], `seed ${seed}`);
    t.ok(refused < words.length, "some words are accepted");
  });
}

t.test("an unknown escape is refused with its position, and no later line of its statement runs", async (t) => {
  const message = /^\\E is not an escape\. To keep a backslash, double it or use single quotes/;
  t.match(await writesOf('put a "D:\\Exports\ndel orders\n"'), [{ message, position: 9 }]);
  t.match(await writesOf('tx put a "D:\\Exports",\ndel orders'), [{ message }]);
  t.match(await writesOf('put a {"path": "D:\\Exports"}'), [{ name: "Problem" }]);
});

t.test("the escapes of JSON and of a shell can share a word", async (t) => {
  t.same(await writesOf('put a "\\$5\\n"'), [["a", { literal: "$5\n" }]]);
});

t.test("an escaped apostrophe keeps its meaning", async (t) => {
  t.same(await writesOf(String.raw`put a "it\'s"`), [["a", { literal: "it's" }]]);
});

t.test("a path without quotes is ambiguous, and an escaped space is not", async (t) => {
  t.match(parse("put a D:\\Exports\\2030"), [{ ambiguity: contains('D:\\Exports\\2030 means "D:Exports2030"') }]);
  t.match(parse("put a two\\ words"), [{ ambiguity: undefined }]);
});
