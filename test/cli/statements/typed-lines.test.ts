/** Apostrophes in names swallow no statements, and a word that looks like an option or a comment is not deleted in silence. */

import { PassThrough, Readable, Writable } from "node:stream";
import { embedded } from "../../../cli/statements/link.js";
import { parse, parseWords } from "../../../cli/statements/parsing/parse.js";
import { tokenize } from "../../../cli/statements/parsing/tokens.js";
import { Printer } from "../../../cli/statements/printer.js";
import { Runner } from "../../../cli/statements/runner.js";
import { runLines } from "../../../cli/statements/script.js";
import { Session } from "../../../cli/statements/session.js";
import { fileReader } from "../../../cli/terminal/values.js";
import { open } from "../../fixture.js";
import { contains, t } from "../../tap.js";
import { PIPE } from "./terminal.js";

const cluster = await open({ temporary: true, replicas: 1 });
t.teardown(() => cluster.close());

/** Runs a text as with `--continue`, after the keys a, b and -p have been stored. */
async function run(text: string, options?: ConstructorParameters<typeof Runner>[2]) {
  await cluster.transact(["a", "b", "-p"].map((key) => ({ op: "put", key, value: 1 })));
  return { ...(await script(text, options)), keys: await cluster.keys("") };
}

const said = async (text: string) => (await script(text)).said;

async function script(text: string, options?: ConstructorParameters<typeof Runner>[2]) {
  let said = "";
  const write = (chunk: Buffer, _: unknown, done: () => void): void => {
    said += chunk;
    done();
  };
  const printer = new Printer(PIPE, new Writable({ write }), new Writable({ write }));
  const runner = new Runner(new Session(embedded(cluster), fileReader(undefined)), printer, options);
  const code = await runLines(Readable.from([`${text}\n`]), runner, printer, { keepGoing: true });
  return { code, said };
}

t.test("a quote inside a word that would swallow a statement is named, and none of its lines runs", async (t) => {
  const refused = {
    "put x O'Brien\nput y Smith\nput z O'Neil": "O'Brien",
    "put x O'Brien\r\nput y O'Neil\r\n": "O'Brien",
    "put x Jones'\n\n# A comment.\ndel a\n# That's all.": "Jones'",
    'put x 5"\nput y 7"': '5"',
    "put x O'Brien\nput y 'two words'": "O'Brien",
    "put x O'Brien\nput y rock'n'roll\nput z O'Neil": "O'Brien",
    "put x 'O'Brien'\nput y 'O'Neil'": "'O'Brien'",
    "tx put x O'Brien,\n  put y O'Neil,\n  put z 1": "O'Brien",
    "put(x, O'Brien)\nput(y, O'Neil)": "O'Brien",
    "begin\nput x O'Brien\nput y O'Neil\nput z 1\ncommit": "O'Brien",
    "put x O'Brien; put y Smith; put z O'Neil": "O'Brien",
    "put x José's;del a;put y Zoë's": "José's",
    'put x 5"; put y 7"': '5"',
    "put(x, O'Brien); put(y, O'Neil)": "O'Brien",
    "put x O'Brien; tx put y 1, put z O'Neil": "O'Brien",
    "tx put x O'Brien, put y Smith, put z O'Neil": "O'Brien",
    "tx put(x, O'Brien), put(y, O'Neil)": "O'Brien",
    "race put x O'Brien, put x O'Neil": "O'Brien",
  };
  for (const [text, word] of Object.entries(refused))
    t.match(await run(text), { code: 2, said: contains(`the quote in ${word} would`), keys: ["-p", "a", "b"] }, text);
  t.throws(() => parseWords(["tx", "put x O'Brien,\nput y O'Neil"]), /the quote in O'Brien/);
  const around = await run("del a\nput x O'Brien\nput y O'Neil\ndel b");
  t.match(around, { said: /: put y O'Neil\nNone of these statements was run.*write \\'/, keys: ["-p"] });
});

t.test("every other quote keeps its meaning", async (t) => {
  const values = {
    "'one\nget a\n'": "one\nget a\n",
    '"one\nget a"': "one\nget a",
    "it's'": "its",
    "'one; get a'": "one; get a",
    "sql='begin; commit'": "sql=begin; commit",
    "x'one; two'": "xone; two",
    "x'one, get a'": "xone, get a",
    "x'one\n\n# two\nthree'": "xone\n\n# two\nthree",
    "'it'\\''s\nget a'": "it's\nget a",
    "'it'\"'\"'s\nget a'": "it's\nget a",
    "O\\'Brien": "O'Brien",
    "x\\\nstatus": "xstatus",
  };
  for (const [word, literal] of Object.entries(values))
    t.match(parse(`put k ${word}`), [{ step: { value: { literal } } }], word);
});

t.test(
  "an unfinished statement, which a script parses again after each line, checks only its first quote",
  async (t) => {
    const operations = "put k v='a\ntext\nb',\n".repeat(100);
    for (const end of ["", "put k v='a"]) {
      let checks = 0;
      t.throws(() => tokenize(`tx ${operations}${end}`, () => ++checks < 0), /after the comma|never closed/);
      t.ok(checks <= 3, `${checks} lines were checked`);
    }
  },
);

t.test("a script deletes by a prefix only with --yes, and never by an empty one", async (t) => {
  const untouched = { code: 2, keys: ["-p", "a", "b"] };
  for (const line of ["del b; del a --prefix", "del --all", 'del "" --prefix --yes', "del a --all --yes"])
    t.match(await run(line), untouched, line);
  t.same((await run("del a --prefix --yes")).keys, ["-p", "b"]);
  t.same((await run("del --all --yes")).keys, []);
});

t.test("a transaction whose begin fails writes nothing", async (t) => {
  for (const begin of [
    "begn",
    "bgein",
    "BEGIN --nonsense",
    "multi",
    "start transaction now",
    "strat transaction",
    "tx begin",
    "\\begin",
  ])
    t.same((await run(`${begin}\ndel a\ncommit\ndel b`)).keys, ["-p", "a"], begin);
  t.same((await run("gett a\ndel a")).keys, ["-p", "b"]);
});

t.test("a pipe lists everything, and keys sees the open transaction", async (t) => {
  const keys = Array.from({ length: 10_100 }, (_, index) => `many/${10_000 + index}`);
  for (let at = 0; at < keys.length; at += 1000)
    await cluster.transact(keys.slice(at, at + 1000).map((key) => ({ op: "put", key, value: 1 })));
  t.equal(await said("keys many/"), `${keys.join("\n")}\n`);
  t.equal(await said("scan many/ --reverse"), `${keys.toReversed().join("\t1\n")}\t1\n`);
  const json = new PassThrough().setEncoding("utf8");
  const printer = new Printer({ ...PIPE, json: true }, new PassThrough().resume(), json);
  await new Runner(new Session(embedded(cluster), fileReader(undefined)), printer).run({ text: "keys; scan" });
  t.equal(json.read(), null, "no page warns of more results");
  t.match(await said("keys many/ --limit 1"), /^many\/10000\n\(more keys exist/);
  for (const text of ["keys many/", "scan many/"]) {
    // The next page waits for the pipe, which meanwhile changes a key of the first page.
    const out = new Writable({ write: (_chunk, _, done) => void cluster.put("many/10000", 2).then(() => done()) });
    const err = new PassThrough().setEncoding("utf8");
    const session = new Session(embedded(cluster), fileReader(undefined));
    const { code } = await new Runner(session, new Printer(PIPE, out, err)).run({ text });
    t.match([code, err.read()], [1, /changed while they were listed/], text);
  }
  await cluster.clear({ prefix: "many/" });
  await cluster.transact(keys.slice(0, 1001).map((path) => ({ op: "writeFile", path, content: "" })));
  t.equal((await said("ls many/")).match(/many\/\d+$/gm)?.length, 1001);
  await cluster.transact(keys.slice(0, 1001).map((path) => ({ op: "deleteFile", path })));
  t.match(await said("begin; put many/1 1; keys many/; rollback"), /^many\/1$/m);
});

t.test("write reads a file whose name is escaped or partly quoted", async (t) => {
  for (const word of ["price\\ list.csv", '"price list".csv', "price' 'list.csv"])
    t.match(parse(`write a ${word}`), [{ step: { body: { file: "price list.csv" } } }], word);
  t.match(parse("write a 'it'\\''s'"), [{ step: { body: { text: "it's" } } }]);
});

t.test("a script refuses a word that looks like an option or a comment", async (t) => {
  const warning = 'nothing was run, because "-p" looks like an option. If it is a key, put it in quotes: "-p"';
  t.match(await run("del a -p 7500"), { code: 2, said: contains(warning), keys: ["-p", "a", "b"] });
  for (const line of ["del old #keep new", "del # old", "delete a //b", "del a /* b */", "rm a.txt #old"])
    t.match(parse(line), [{ ambiguity: /looks like a comment/ }], line);
  for (const line of ["del -p a", "del a -dry-run", "del a —prefix", "ayes> del a -?", "rm -rf drafts"])
    t.match(parse(line), [{ ambiguity: /looks like an option/ }], line);
  t.match(parseWords(["del", "a", "-p"]), { ambiguity: /write -- before it: -- -p$/ });
  t.match(parseWords(["rm", "a", "-b"]), { ambiguity: /If it is a file, write -- before it: -- -b$/ });
});

t.test("a terminal asks before any statement of the line runs", async (t) => {
  const asked: string[] = [];
  const answering = (answer: boolean) => ({
    isInteractive: true,
    confirm: async (question: string) => asked.push(question) > 0 && answer,
  });
  const untouched = { code: 2, said: /nothing was run, because/, keys: ["-p", "a", "b"] };
  t.match(await run("del b; del a -p", answering(false)), untouched);
  t.match(await run("del b; del a -p", answering(true)), { code: 0, keys: [] });
  t.match(await run("del a -p", { isInteractive: true }), untouched, "the dashboard cannot ask");
  t.match(await run("tx del b; del a -p", answering(true)), untouched, "a yes excuses no other mistake");
  t.same(asked, Array(2).fill('"-p" looks like an option. Run this as a deletion of 2 keys?'));
});

t.test("a quote between two letters keeps its meaning, but a terminal asks and a script refuses", async (t) => {
  const asked: string[] = [];
  const answering = (answer: boolean) => ({
    isInteractive: true,
    confirm: async (question: string) => asked.push(question) > 0 && answer,
  });
  const [line, keys] = ["put rock'n'roll 1", ["-p", "a", "b"]];
  const untouched = { code: 2, said: /nothing was run, because/, keys };
  t.match(await run(line, answering(false)), untouched);
  t.match(await run(`tx ${line}; del a`, answering(true)), untouched, "a yes excuses no other mistake");
  t.match(await run("del o'b o'n -p", answering(false)), untouched);
  t.match(await run(line, answering(true)), { code: 0, keys: [...keys, "rocknroll"] });
  t.match(asked, [
    `rock'n'roll means "rocknroll", without its quotes. Run the statement?`,
    /^o'b o'n means "ob on", .* "-p" looks like an option/,
    /^rock'n'roll means/,
  ]);
  t.match(await run("del rock'n'roll"), {
    code: 2,
    said: /rock'n'roll means "rocknroll"/,
    keys: [...keys, "rocknroll"],
  });
  for (const word of ["'tis; put y O'Neil", "Jr.'s; put y O'Neil", 'say"hi"there', "l'été'"])
    t.match(parse(`put x ${word}`), [{ question: /without its quotes/ }], word);
  for (const word of [`"O'Brien"`, "O\\'Brien", "'it'\\''s'", "v='a b'", "O’Brien", `{"a":"b'c'd"}`])
    t.match(parse(`put x ${word}`), [{ ambiguity: undefined }], word);
  t.match(parseWords(["put", "x", "rock'n'roll"]), { ambiguity: undefined }, "a shell has removed its own quotes");
});

t.test("other deletions get no question and no warning", async (t) => {
  const lines = ["del -p", "del #a", 'del a "-p"', "del a \\#b", "del a -5 - b-c d#e", "del a b # c", "del a b --yes"];
  for (const line of [...lines, "get a -p", "tx del a, del -p"]) t.match(parse(line), [{ ambiguity: undefined }], line);
  t.match(parseWords(["del", "a", "--", "-p", "#b"]), { kind: "steps", ambiguity: undefined });
  for (const line of ["del #a # //b /*", "rm #a #b"])
    t.match(parseWords(line.split(" ")), { kind: "steps", ambiguity: undefined }, line);
});
