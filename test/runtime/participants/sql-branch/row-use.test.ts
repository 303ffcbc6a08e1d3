/** What the text of a statement shows about rows. */

import { TOKENS as MYSQL } from "../../../../runtime/addons/databases/mysql/dialect.js";
import { TOKENS as POSTGRES } from "../../../../runtime/addons/databases/postgres/dialect.js";
import { RowUse } from "../../../../runtime/participants/sql-branch/row-use.js";
import { t } from "../../../tap.js";

function accessOf(text: string, tokens: RegExp) {
  const rows = new RowUse(tokens);
  rows.observe(text);
  if (rows.hasLocked) return "lock";
  if (rows.hasCalled) return "call";
  if (rows.writesAfterRead) return "read, then write";
  return (rows.hasWritten && "write") || (rows.hasRead && "read") || "nothing";
}

const IN_POSTGRES = {
  read: [
    'select "a"."id" from "accounts" "a" where "a"."id" = $1',
    "/* controller='orders' */ SELECT count(*) FROM seats",
    "(select 1 from a) union (select 2 from b)",
    "with mine as (select * from a) select * from mine",
    "select exists (select from a)",
    "select * from notes where text = 'for update' -- for share",
    'select "update", "for update" from notes',
    "select * from unnest($1::int[]) ids join a using (id)",
    "select * from a left join lateral (select 1) b on true",
    "declare rows cursor for select * from a",
    "copy (select * from a) to stdout",
    "table a",
  ],
  write: [
    "insert into a select * from b returning id",
    "-- a comment\nupdate a set n = n + 1",
    "with gone as (delete from a returning *) select * from gone",
    "with mine as (select 1) update a set n = 1",
    "insert into notes values ('select 1 from a for update; lock table a')",
    "insert into a values (1) on conflict (id) do update set n = 2",
    "copy a (id, n) from stdin",
  ],
  "read, then write": ["select n from a; update a set n = 1"],
  call: [
    "select balance_of($1)",
    'select "shop"."debit"(1)',
    "select * from shop.debit(1)",
    "call debit(1)",
    "do $$ begin end $$",
  ],
  lock: [
    "select * from a for update",
    'SELECT * FROM a FOR NO KEY UPDATE OF "a" SKIP LOCKED',
    "select * from a for /* parent */ share",
    "update a set n = 1 where id = (select id from a limit 1 for update)",
    "select pg_advisory_xact_lock(1)",
    "select pg_catalog.pg_try_advisory_lock_shared(1)",
    "lock table a",
    "set transaction isolation level read committed",
  ],
  nothing: [
    "select 1",
    "select set_config('app.tenant', $1, true)",
    "select nextval('ids'), now()",
    "set local role shop",
    "savepoint a",
  ],
};
const IN_MYSQL = {
  read: [
    "select `lock` from `a` # for update",
    "select n into @n from a",
    "set @n = (select n from a)",
    'select 1 from a where b = "for update"',
  ],
  write: ["replace into a values (1)", "insert into a values (1) on duplicate key update n = 2"],
  call: ["call debit(1)", "select `debit`(1)"],
  lock: ["select * from a lock in share mode", "select * from a for share", "select get_lock('a', 1)"],
  nothing: ["select last_insert_id()", "set @tenant = 1", "show warnings"],
};

for (const [name, tokens, table] of [
  ["PostgreSQL", POSTGRES, IN_POSTGRES],
  ["MySQL", MYSQL, IN_MYSQL],
] as const) {
  t.test(name, async (t) => {
    for (const [access, texts] of Object.entries(table))
      for (const text of texts) t.equal(accessOf(text, tokens), access, text);
  });
}

t.test("a write before a read rests on no read, unless it is only prepared", async (t) => {
  for (const runsLater of [false, true]) {
    const rows = new RowUse(MYSQL);
    rows.observe("update a set n = ?", runsLater);
    rows.observe("select n from a");
    t.equal(rows.writesAfterRead, runsLater);
  }
});
