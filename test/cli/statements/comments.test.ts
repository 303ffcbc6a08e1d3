/** A comment after a statement changes nothing, and a mark that is a key, a value or a shell's argument stays one. */

import { keyText } from "../../../cli/statements/key-words.js";
import { parse, parseWords } from "../../../cli/statements/parsing/parse.js";
import type { Statement } from "../../../cli/statements/statement.js";
import { contains, t } from "../../tap.js";

const MARKS = ["#", "--", "//"];

t.test("a mark begins a comment where the statement could end", async (t) => {
  const lines = [
    ...["del draft", "del a =", "rm a b", "get a", "put a 1", "put a = 1", "put sign #", "del #", "del a --prefix"],
    ...["begin", "commit", "quit", "status", "help", "doubt", "step on", "node add", "scan a", "scan a --limit 5"],
    ...["tx put a 1", "tx put a 1 --ttl 5s, del b", "start T 2pc SET a 1", "vote n1 T abort", "constraint remove a"],
    ...["watch 1 get a", "watch 1 status", "ayes> del a", "put(a, 1)", "scan;", 'put a {"b":\n1}'],
    ...["write(a, text)", "write(a, f(x));", "delete(a); read(b)", "delete(a); del b"],
  ];
  for (const line of lines) {
    const noisy = MARKS.flatMap((mark) => [
      mark,
      `${mark} config`,
      `${mark}\tit's "old (see [1]); del b \\`,
      `${mark} (old)`,
    ]);
    t.strictSame(
      noisy.map((comment) => parse(`${line} ${comment}`)),
      noisy.map(() => parse(line)),
      line,
    );
  }
});

t.test("a comment ends with its line, and a list of operations continues after it", async (t) => {
  for (const end of ["\n", "\r\n", "\r"]) {
    t.strictSame(parse(`del a # one${end}put b 1`), parse("del a; put b 1"));
    t.strictSame(parse(`tx del a, # one${end}-- two${end}put b 1`), parse("tx del a, put b 1"));
  }
  t.throws(() => parse("tx del a, # one"), { message: "expected another operation after the comma" });
  const long = `start T 2pc ${"SET a # ".repeat(150)}SET b 1,`;
  t.strictSame(parse(`${long} # it's\ndel c`), parse(`${long} del c`));
});

/** A mark in a list of deletions also gets a question, which `typed-lines.test.ts` covers. */
function meaningOf(statements: readonly Statement[]): object[] {
  return statements.map(({ question, ...rest }) => {
    const { ambiguity: _, ...meaning } = rest;
    return question === undefined ? rest : meaning;
  });
}

t.test("a mark that could be the first argument, or that the statement needs, is a word", async (t) => {
  const lines = ["del M", "del M a", "scan M", "keys --limit 5 M", "ls M", "watch M", "watch 1 scan M", "put sign M"];
  for (const line of [...lines, "put sign = M", "put M 1", "mv a M", "tx put a M, del M", "del(a, M)"]) {
    for (const mark of MARKS.filter((one) => one !== "//" || !/^(mv|ls)/.test(line)))
      t.strictSame(
        meaningOf(parse(line.replaceAll("M", mark))),
        parse(line.replaceAll("M", `"${mark}"`)),
        `${line} with ${mark}`,
      );
  }
  t.match(parse("del a #general '#' \\# b# ---"), [
    { steps: ["a", "#general", "#", "#", "b#", "---"].map((key) => ({ key })) },
  ]);
  t.match(parse("write(a, # one // two)"), [{ step: { body: { text: "# one // two" } } }]);
  t.match(parse("write(a, :) #1 fan)"), [{ step: { body: { text: ":) #1 fan" } }, ambiguity: undefined }]);
});

t.test("a call whose last parenthesis follows a mark keeps its text, and is ambiguous", async (t) => {
  const [{ ambiguity = "", ...meaning } = {}] = parse("write(note, Thanks :) -- Ann)");
  t.match(meaning, { step: { body: { text: "Thanks :) -- Ann" } } });
  t.strictSame(parse(ambiguity.split("\n")[1] ?? ""), [meaning]);
});

t.test("the arguments of a shell command contain no comment", async (t) => {
  t.strictSame(meaningOf([parseWords(["del", "a", "#", "//", "b"])]), parse('del a "#" "//" b'));
  t.throws(() => parseWords(["tx", "put a 1 # one"]), { message: /^unexpected "#"/ });
  t.match(parseWords(["del", "a", "#", "status"]).ambiguity, contains(`ayes exec 'del a "#"; status'`));
});

t.test("a key that the prompt prints can follow another key", async (t) => {
  for (const key of MARKS)
    t.match(parse(`del a ${keyText({ terminal: true, prefix: "" }, key)}`), [{ steps: [{ key: "a" }, { key }] }]);
});
