/** Statements that would end the transaction of all stores become savepoints, and all others stay as they are. */

import { TOKENS as mysql } from "../../../../runtime/addons/databases/mysql/dialect.js";
import { TOKENS as postgres } from "../../../../runtime/addons/databases/postgres/dialect.js";
import { Savepoints } from "../../../../runtime/participants/sql-branch/savepoints.js";
import { t } from "../../../tap.js";

const TOKENS = { postgres, mysql };

t.test("a transaction in the transaction is a savepoint", async (t) => {
  const savepoints = new Savepoints(TOKENS.postgres);
  const rewritten = (text: string) => savepoints.rewrite(text);
  t.equal(rewritten("BEGIN"), "savepoint ayes_1");
  t.equal(rewritten("start  transaction isolation level serializable"), "savepoint ayes_2");
  t.equal(rewritten("insert into a values (1)"), "insert into a values (1)");
  t.equal(rewritten("/* done */ commit work"), "release savepoint ayes_2");
  t.equal(rewritten("-- all of it\n ROLLBACK;"), "rollback to savepoint ayes_1;");
  t.equal(rewritten("begin; select 1; end"), "savepoint ayes_1; select 1;release savepoint ayes_1");
});

t.test("the transaction of all stores ends with its function alone", async (t) => {
  const plain = ["commit", "END", "rollback", "Abort work", "select 1; commit", "prepare transaction 'mine'"];
  const commented = [
    "-- a\n/* b */commit",
    "/* a /* ' */ */ commit",
    "prepare/* ; */transaction 'mine'",
    "rollback /* to */",
  ];
  for (const text of [...plain, ...commented]) {
    t.throws(() => new Savepoints(TOKENS.postgres).rewrite(text), {
      code: "invalid",
      message: /Return from the function/,
    });
  }
});

const UNTOUCHED = {
  postgres: [
    "savepoint mine",
    "rollback to savepoint mine",
    "rollback work to mine",
    "release savepoint mine",
    "prepare find as select 1",
    "select case when a then 1 end from b",
    "insert into a values ('; commit')",
    "insert into a values (e'it\\'s; commit')",
    "insert into a values ('\\'); select 1",
    'select "; commit" from a',
    "do $body$ begin perform 1; end; $body$",
    "create function f() returns int language sql begin atomic select 1; end",
    "select 1 -- ; commit",
    "select 1 /* ; commit */",
    "select 1 /* /* a */ ; commit */",
    "rollback /* work */ to mine",
    "select start, end_at from commits",
  ],
  mysql: [
    "insert into a values ('it\\'s; commit')",
    'insert into a values ("; commit")',
    "select `; commit` from a",
    "select 1 # ; commit",
    "select 1 -- ; commit",
  ],
};

for (const dialect of ["postgres", "mysql"] as const) {
  t.test(`all others stay as they are: ${dialect}`, async (t) => {
    for (const text of UNTOUCHED[dialect]) t.equal(new Savepoints(TOKENS[dialect]).rewrite(text), text);
  });
}

t.test("a long text costs no more than its length", async (t) => {
  const long = `insert into a values ('${"it''s; commit ".repeat(100_000)}')`;
  t.equal(new Savepoints(TOKENS.postgres).rewrite(long) === long, true);
});
