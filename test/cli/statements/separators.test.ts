/** A missing separator between operations or statements is reported with the corrected line. */

import { PassThrough } from "node:stream";
import { embedded } from "../../../cli/statements/link.js";
import { parse, parseWords } from "../../../cli/statements/parsing/parse.js";
import { Printer } from "../../../cli/statements/printer.js";
import { Runner } from "../../../cli/statements/runner.js";
import { Session } from "../../../cli/statements/session.js";
import { open } from "../../../cli/terminal/engine.js";
import { Problem } from "../../../cli/terminal/problem.js";
import { fileReader } from "../../../cli/terminal/values.js";
import { viewOf } from "../../../cli/terminal/view.js";
import { bufferedText } from "../../buffered-text.js";
import { t } from "../../tap.js";

function problemOf(read: () => unknown): Problem {
  try {
    read();
  } catch (error) {
    if (error instanceof Problem) return error;
    throw error;
  }
  throw new Error("the input was accepted");
}

const atPrompt = (text: string) => problemOf(() => parse(text));
const inShell = (...words: string[]) => problemOf(() => parseWords(words));
const correctedLine = ({ message }: Problem) => message.split("\n")[1]?.trim() ?? "";

t.test("a missing comma is named, pointed at and corrected", async (t) => {
  const problem = atPrompt("tx put a 1 put b 2");
  t.equal(problem.message, 'missing comma before "put". Separate operations with commas:\n  tx put a 1, put b 2');
  t.equal(problem.position, 11);
});

t.test("a missing semicolon is named, pointed at and corrected", async (t) => {
  const problem = atPrompt("put a 1 get a");
  t.equal(problem.message, 'missing ";" before "get". Separate statements with semicolons:\n  put a 1; get a');
  t.equal(problem.position, 8);
});

t.test("any operation or statement can follow another, and the corrected line parses", async (t) => {
  const corrections = {
    "tx check a exists del b add c 1": "tx check a exists, del b, add c 1",
    "tx put a 1, check b equals 2 put c 3": "tx put a 1, check b equals 2, put c 3",
    "tx rm a mv b c cp d e write f 'x y'": 'tx rm a, mv b c, cp d e, write f "x y"',
    "tx --id t1 put a 1 --ttl 5s put b 2 --ttl 6s": "tx --id t1 put a 1 --ttl 5s, put b 2 --ttl 6s",
    "tx del a put b 2 --ttl 5s": "tx del a, put b 2 --ttl 5s",
    'tx put put put SET ["b",1] {"x": 1}': 'tx put put put, SET ["b",1] {"x": 1}',
    "tx put a 1 put b 2 get a": "tx put a 1, put b 2; get a",
    "start T1 2pc SET a 1 SET b 2 status": "start T1 2pc SET a 1, SET b 2; status",
    "start T1 2pc SET a 1 start T2 2pc SET a 2": "start T1 2pc SET a 1; start T2 2pc SET a 2",
    "begin put a 1 commit": "begin; put a 1; commit",
    "status put a 1": "status; put a 1",
    "del a, b": "del a b",
    "writeFile(f, x) get a": "writeFile(f, x); get a",
    "get a, get b": "get a; get b",
    "put a 1, put b 2": "tx put a 1, put b 2",
    "ayes> put a 1 put b 2": "put a 1; put b 2",
  };
  for (const [typed, corrected] of Object.entries(corrections)) {
    t.equal(correctedLine(atPrompt(typed)), corrected, typed);
    t.doesNotThrow(() => parse(corrected), corrected);
  }
});

t.test("`start` needs no commas, so its error is about the statement that follows", async (t) => {
  t.same(parse("start T 2pc put a 1 check b absent"), parse("start T 2pc put a 1, check b absent"));
  t.match(atPrompt("start T 2pc put a 1 put b 2 get a").message, /^missing ";" before "get"/);
});

t.test("a command name after a string value may be part of the value", async (t) => {
  t.match(atPrompt("put note please read me").message, /\nIf "read" is part of the value, put the value in quotes$/);
  t.equal(atPrompt("put a 1 'get' a").message.split("\n").length, 1, "a quoted word is not a command");
});

t.test("the separator is still named when no corrected line can be shown", async (t) => {
  t.match(atPrompt("tx put a 1 put b").message, /^unexpected "put"\. Separate operations with commas/);
  t.match(atPrompt("put a 1 put b").message, /^unexpected "put"\. Separate statements with semicolons/);
  t.match(atPrompt(`tx ${"put a 1 ".repeat(10_000)}`).message, /^unexpected "put"\. Separate operations with commas/);
  t.match(atPrompt("put a two words").message, /^unexpected "words"\. Quote text that contains spaces/);
});

t.test("in a shell the corrected line is a shell command", async (t) => {
  t.equal(correctedLine(inShell("tx", "put", "a", "1", "put", "b", "2")), "ayes tx put a 1, put b 2");
  t.equal(correctedLine(inShell("tx", "put a 1 put b 2")), "ayes tx put a 1, put b 2");
  t.equal(correctedLine(inShell("put", "a", "1,", "put", "b", "2")), "ayes tx put a 1, put b 2");
  t.equal(correctedLine(inShell("put", "a", "1", "get", "a")), "ayes exec 'put a 1; get a'");
  t.equal(correctedLine(inShell("tx", "put", "a", "it's so", "del", "b")), `ayes exec 'tx put a "it'\\''s so", del b'`);
});

t.test("a statement that swallows the next one keeps its meaning, and shows both readings", async (t) => {
  const separated = {
    "del a put b 2": "del a; put b 2",
    "del a b commit": "del a b; commit",
    "rm f ls": "rm f; ls",
    "get a del b": "get a; del b",
    "writeFile(f, x) readFile(f)": "writeFile(f, x); readFile(f)",
    "deleteFile(f) readFile(f)": "deleteFile(f); readFile(f)",
  };
  for (const [typed, expected] of Object.entries(separated)) {
    const [{ ambiguity = "", ...meaning } = {}] = parse(typed);
    const [, two = "", , one = ""] = ambiguity.split("\n").map((line) => line.trim());
    t.equal(two, expected);
    t.equal(parse(two).length, 2, two);
    t.strictSame(parse(one), [meaning], one);
  }
  for (const clear of [
    "del put",
    "del a b",
    "del a put",
    "put a status",
    "write(a.js, f(); read(x))",
    "write(f, :) ok)",
  ]) {
    t.same(
      parse(clear).map(({ ambiguity }) => ambiguity),
      [undefined],
      clear,
    );
  }
  t.equal(parseWords(["del", "--", "a", "status"]).ambiguity, undefined);
});

t.test("a `tx` or `race` of one operation before a write is shown with commas", async (t) => {
  const corrections = {
    "tx add ann 100; add bob -100": "tx add ann 100, add bob -100",
    "race put seat Ann; put seat Bob; get seat # it's a race": "race put seat Ann, put seat Bob; get seat",
    "TX --id t check a exists; check b absent; put b 'x y' --ttl 5s;":
      'TX --id t check a exists, check b absent, put b "x y" --ttl 5s',
    "get a; tx put a 1; get b; del b c --yes; rm d": "get a; tx put a 1, del b, del c, rm d; get b",
    "tx put a 1; put b 1; tx put c 1; write(f, x)": "tx put a 1, put b 1; tx put c 1, write(f, x)",
    "delete(f); tx put(a, 1); put(b, 2)": "delete(f); tx put a 1, put b 2",
    "ayes> tx put a 1; put b 2": "tx put a 1, put b 2",
  };
  const ambiguities = (text: string) => parse(text).flatMap(({ ambiguity }) => ambiguity ?? []);
  for (const [typed, corrected] of Object.entries(corrections)) {
    t.same(
      ambiguities(typed).map((text) => text.split("\n")[1]?.trim()),
      [corrected],
    );
    t.same(ambiguities(corrected), [], corrected);
  }
  const clear = [
    ...["tx put a 1\nput b 2", "tx put a 1; # one\nput b 2", "tx put a 1, put b 2; put c 3", "put a 1; tx put b 2"],
    ...["tx put a 1; get a; check a exists", "tx put a 1; tx put b 2", "tx put a 1; begin; put b 2; commit"],
    "start T 2pc SET a 1; SET b 2",
  ];
  t.same(clear.flatMap(ambiguities), []);
});

t.test("an ambiguous line is refused as a whole, also in a script", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const run = async (text: string, isInteractive: boolean) => {
    const [out, err] = [new PassThrough(), new PassThrough()];
    const printer = new Printer(viewOf({}, { quiet: true }, ""), out, err);
    const runner = new Runner(new Session(embedded(cluster), fileReader(undefined)), printer, { isInteractive });
    const { code } = await runner.run({ text });
    return { code, err: bufferedText(err), keys: (await cluster.keys("")).join() };
  };
  await run("put a 1; put b 1", true);
  t.match(await run("put c 1; del a put b 2", true), { code: 2, err: /^error: nothing was run/, keys: /^a,b$/ });
  t.match(await run("put c 1; del a put b 2", false), { code: 2, err: /^error: .*semicolon/, keys: /^a,b$/ });
  await run("del a b; put c 1", false);
  const split = "tx put d 1; del c";
  t.match(await run(split, true), { code: 2, err: /^error: nothing was run.*\n +tx put d 1, del c\n/, keys: "c" });
  t.match(await run(split, false), { code: 2, err: /^error: nothing was run/, keys: /^c$/ });
  t.match(await run("tx put e 1, del c", false), { code: 0, err: "", keys: /^e$/ });
});

t.test("put accepts the equals sign that traces show", async (t) => {
  t.strictSame(parse("put stock = 8"), parse("put stock 8"));
  t.strictSame(parse("put sign ="), parse("put sign '='"));
});
