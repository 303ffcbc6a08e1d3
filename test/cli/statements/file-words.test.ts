/** Statements about files as they are typed: paths of the cluster, files of this computer, and texts. */

import { parse, parseWords } from "../../../cli/statements/parsing/parse.js";
import { Problem } from "../../../cli/terminal/problem.js";
import { t } from "../../tap.js";

function only(text: string): unknown {
  const [statement] = parse(text);
  return statement;
}

function step(text: string): unknown {
  return (only(text) as { step: unknown }).step;
}

t.test("write: without quotes a file of this computer, in quotes a text", async (t) => {
  const write = (body: object, more = {}) => ({ kind: "write", path: "a/b.txt", body, ...more });
  t.same(step("write a/b.txt notes.txt"), write({ file: "notes.txt" }));
  t.same(step("write ayes:a/b.txt -"), write({ file: "-" }));
  t.same(step('write a/b.txt "two\\nlines"'), write({ text: "two\nlines" }));
  t.same(step("write a/b.txt ''"), write({ text: "" }));
  t.same(step('write a/b.txt {"a": 1}'), write({ text: '{"a": 1}' }));
  t.same(step("write a/b.txt --text notes.txt"), write({ text: "notes.txt" }));
  t.same(step("write a/b.txt --file 'my notes.txt'"), write({ file: "my notes.txt" }));
  t.same(step("write --type text/plain a/b.txt x"), write({ file: "x" }, { type: "text/plain" }));
  const shell = (...words: string[]) => (parseWords(["write", "a/b.txt", ...words]) as { step: unknown }).step;
  t.same(shell("my notes.txt"), write({ file: "my notes.txt" }), "a shell takes the quotes away");
  t.same(shell('"two words"'), write({ text: "two words" }));
  t.same(shell('{"a":1}'), write({ text: '{"a":1}' }));
  t.same(shell("{draft}"), write({ file: "{draft}" }));
});

t.test("the others, and several in one transaction", async (t) => {
  t.same(parse("rm a; mv a b; cp ayes:a b/c; ls; ls site --limit 5; stat a --replica n2"), [
    { kind: "step", step: { kind: "rm", path: "a" } },
    { kind: "step", step: { kind: "mv", source: "a", target: "b" } },
    { kind: "step", step: { kind: "cp", source: "a", target: "b/c" } },
    { kind: "ls", prefix: "" },
    { kind: "ls", prefix: "site", limit: 5 },
    { kind: "stat", path: "a", options: { replica: "n2" } },
  ]);
  const steps = [
    { kind: "write", path: "a", body: { text: "x" }, type: "text/x" },
    { kind: "put", key: "k", value: { literal: 1 }, ttlMs: 5 },
    { kind: "rm", path: "b" },
  ];
  t.same(only('tx write a "x" --type text/x, put k 1 --ttl 5, rm b'), { kind: "tx", options: {}, steps });
});

t.test("mistakes", async (t) => {
  const mistakes: [string, RegExp, number | undefined][] = [
    ["write", /the path is missing/, 5],
    ["write a", /a local file or a quoted string is missing/, 7],
    ["write a b c", /unexpected "c"/, 10],
    ["write a --text x --file y", /cannot be used together/, 24],
    ["write ../a x", /must not contain the segment "\.\."/, 6],
    ["rm /a", /must be relative/, 3],
    ["mv a", /the new path is missing/, 4],
    ["cp a b//c", /an empty segment/, 5],
    ["stat a b", /unexpected "b"/, 7],
    ["ls a --limit 0", /at least 1/, 13],
    [`rm ${"x".repeat(1025)}`, /1025 bytes/, 3],
  ];
  for (const [text, message, position] of mistakes) {
    const error = t.throws(() => parse(text), { message }, text.slice(0, 40));
    t.ok(error instanceof Problem);
    t.equal((error as Problem).position, position, text.slice(0, 40));
  }
});

t.test("a call means the same alone, after another statement, and as an operation", async (t) => {
  const calls = [
    "writeFile(a.txt, notes)",
    'write(a b, say "two, (words)" --file x)',
    'writeFile("a b", "two, :) words; more")',
    "write (a,)",
    "delete(a)",
    "deleteFile(a b)",
  ];
  for (const call of calls) {
    const alone = step(call);
    t.same(parse(`put k 1; ${call}`)[1], { kind: "step", step: alone }, call);
    for (const list of ["tx", "race"]) {
      t.match(
        parse(`${list} ${call}, put k 1, ${call}`),
        [{ steps: [alone, { kind: "put" }, alone] }],
        `${list} ${call}`,
      );
    }
  }
  t.throws(() => parse("tx writeFile(a, b) c"), { message: /unexpected "c" after the parenthesis/ });
  t.throws(() => parse("tx readFile(a)"), { message: /an operation must be one of/ });
});

t.test("a call treats quotes as put does", async (t) => {
  const written = (path: string, text: string) => ({ kind: "write", path, body: { text } });
  t.same(step('writeFile("a.txt", "hello")'), written("a.txt", "hello"));
  t.same(step("writeFile('a, b).txt','it\\n')"), written("a, b).txt", "it\\n"));
  t.same(step('write (a.txt, "one\\ntwo\nthree")'), written("a.txt", "one\ntwo\nthree"));
  t.same(step('writeFile("a.txt", notes.txt)'), written("a.txt", "notes.txt"), "a word is no local file");
  t.same(step('writeFile(“a.txt”, "")'), written("a.txt", ""));
  t.same(step('writeFile("a.json", {"a": [1, 2]})'), written("a.json", '{"a": [1, 2]}'));
  t.same(step('writeFile(a.json, {"a": 1, "b": 2})'), written("a.json", '{"a": 1, "b": 2}'));
  t.same(step('writeFile(O\'Brien, she said "hi", "bye")'), written("O'Brien", 'she said "hi", "bye"'));
  t.same(step('deleteFile("a.txt");'), { kind: "rm", path: "a.txt" });
  t.same(parse('readFile("a b") # shows it'), [{ kind: "readFile", path: "a b", options: {} }]);
  t.same(parse('write(a, x); write("b", "y"); write(c, z)').length, 3);
  for (const text of [
    'writeFile("a", "b", "utf8")',
    'writeFile("a")',
    'write(a (1), "b")',
    'write(a, "b" c)',
    'read("")',
  ])
    t.throws(() => parse(text), { name: "Problem" }, text);
  t.throws(() => parse('write("a", C:\\temp)'), { message: /keep its backslashes/ });
});
