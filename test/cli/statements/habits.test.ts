/** SQL, commands of Redis and other habits are done as they were meant, or refused with the name of our statement. */

import { Readable } from "node:stream";
import { embedded } from "../../../cli/statements/link.js";
import { helpText } from "../../../cli/statements/parsing/grammar.js";
import { parse, parseWords } from "../../../cli/statements/parsing/parse.js";
import { type Request, Session } from "../../../cli/statements/session.js";
import { Bodies } from "../../../cli/statements/steps.js";
import { fileReader } from "../../../cli/terminal/values.js";
import { open, settled } from "../../fixture.js";
import { contains, t } from "../../tap.js";
import { PIPE, promptOn } from "./terminal.js";

const cluster = await open({ temporary: true, replicas: 1, trace: true });
t.teardown(() => cluster.close());
const run = promptOn(cluster);

t.test("a DELETE of SQL deletes nothing, at a prompt and in a script", async (t) => {
  await cluster.transact(["stock", "id"].map((key) => ({ op: "put", key, value: 1 })));
  for (const line of [
    "DELETE FROM stock WHERE id = 7;",
    "delete from stock",
    "DELETE TOP (5) FROM stock",
    'DELETE FROM "stock"',
    "DELETE * FROM stock",
    "DELETE LOW_PRIORITY IGNORE FROM stock",
    "DELETE stock WHERE id=7",
    "DELETE s FROM stock s, id WHERE 1",
    "del from stock where id = 7",
    "ayes> delete from status",
    "del id; delete from stock",
  ]) {
    for (const type of [run, promptOn(cluster, PIPE)]) t.match(await type(line), /does not run SQL.*`del KEY`/s, line);
  }
  t.throws(() => parseWords(["delete", "from", "stock"]), /does not run SQL/);
  t.same(await cluster.keys(""), ["id", "stock"]);
  for (const line of ["DELETE FROM", "DELETE s FROM stock s"])
    t.match(parse(line), [{ ambiguity: /looks like SQL/ }], line);
});

t.test("keys that are called like words of SQL can be deleted", async (t) => {
  for (const line of ["del from to", "del a where b", 'delete "from" to', "delete a b", "delete a where"]) {
    t.match(parse(line), [{ kind: "steps", ambiguity: undefined }], line);
  }
  t.match(parseWords(["delete", "--", "from", "a", "where", "b"]), { kind: "steps", ambiguity: undefined });
});

t.test("SQL begins and ends a transaction", async (t) => {
  for (const line of ["BEGIN TRANSACTION", "begin work", "START TRANSACTION;"]) t.same(parse(line), parse("begin"));
  for (const word of ["commit", "rollback"])
    t.same(parse(`${word} WORK; ${word} transaction`), parse(`${word}; ${word}`));
  t.match(parse("start transaction 2pc put a 1"), [{ kind: "tx", options: { id: "transaction" } }]);
  for (const line of ["START TRANSACTION READ ONLY", "ROLLBACK WORK TO a"])
    t.throws(() => parse(line), { message: /before "READ"|unexpected "TO"/ }, line);
});

t.test("a habit gets the name of our statement", async (t) => {
  const hints = {
    "`add KEY": ["INCR a", "DECR a", "incrby a 5"],
    "`begin`": ["MULTI"],
    "`commit`": ["EXEC"],
    "--ttl 60s`": ["EXPIRE a 5", "TTL a", "SET a b EX 60", "set a b nx px 100"],
    "`tx check KEY absent": ["SET a b NX"],
    "`status`": ["PING", "INFO", "nodes", "show nodes", "LIST replicas", "show status"],
    "`keys`": ["list", "show tables"],
    "`trace`": ["history", "log"],
    "`ayes --version`": ["version"],
    "`tx --protocol 3pc": ["use 3pc"],
    "`node remove NODE`": ["remove n2"],
    "`restart NODE`": ["start n1", "start coordinator", "start participant n2"],
    "`crash NODE": ["stop n1"],
    "`put KEY VALUE`": ["x = 1", "x=1"],
    "Type `help`": ["help me"],
    "not a cursor": ["SCAN 0"],
    "instead of a cursor": ["SCAN 0 MATCH a"],
    "Did you mean get?": ["gt a"],
    "Quote text that contains spaces": ["put note my ex wife"],
  };
  for (const [hint, lines] of Object.entries(hints)) {
    for (const line of lines) t.match(await run(line), contains(hint), line);
  }
});

t.test("help explains each of its headings, and the protocols", async (t) => {
  const headings = [...(helpText().split("\n\n")[1] ?? "").matchAll(/^ {2}(.+?) {2}/gm)].map(([, name = ""]) => name);
  t.equal(headings.length, 9);
  for (const heading of [...headings, "2pc", "3pc"]) {
    t.match(await run(`help ${heading.toLowerCase()}`), new RegExp(`^${heading}\\n {2}\\w.*\\.$`, "m"), heading);
  }
  t.match(await run("help keys"), /^keys \[PREFIX\]/);
  t.match(await run("help chaos"), /^ {2}crash +crash a node/m);
});

t.test("standard input is never read a second time as empty", async (t) => {
  for (const line of ["tx put one @-, put two @-", "tx write one -, put two @-", "tx write one -, write two -"]) {
    const stdin = Readable.from([Buffer.from("7")]);
    const session = new Session(embedded(cluster), fileReader(stdin), new Bodies(stdin));
    const reply = await session.run(parse(line)[0] as Request);
    t.match(reply, { kind: "failed", error: /standard input can be read only once/ }, line);
  }
  t.same([await cluster.keys("one"), (await cluster.files.list()).files], [[], []]);
});

t.test("one transaction with long keys does not wrap the rows of `trace`", async (t) => {
  await cluster.transact(["a", "b", "c"].map((name) => ({ op: "put", key: name.repeat(60), value: 1 })));
  await settled(cluster);
  for (const columns of [100, 140]) {
    const lines = (await promptOn(cluster, { ...PIPE, terminal: true, columns })("trace")).split("\n");
    t.same(
      lines.filter((line) => line.startsWith(" ") || line.length > columns),
      [],
    );
    t.match(lines.join("\n"), /"a+.*…$/m);
  }
  t.match(await promptOn(cluster, PIPE)("trace"), contains("c".repeat(60)));
});
