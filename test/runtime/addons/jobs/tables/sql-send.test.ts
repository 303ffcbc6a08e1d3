/** The functions that send jobs in PostgreSQL: their limits, their deduplication, their upgrades, and a sequence that is behind. */

import { writeFileSync } from "node:fs";
import { until } from "../../../../../cli/terminal/polling.js";
import { type Layout, layoutOf } from "../../../../../runtime/addons/databases/layout.js";
import { hexOf } from "../../../../../runtime/addons/databases/statements.js";
import { dataKey, sentKey } from "../../../../../runtime/addons/jobs/keys/layout.js";
import { runAyes } from "../../../../cli/ayes.js";
import { join } from "../../../../fixture.js";
import { NO_POSTGRES } from "../../../../servers/postgres-server.js";
import { type Database, type SqlServer, startSqlServer } from "../../../../servers/sql-servers.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";
import { appOn, begin, drained, numbers } from "./scene.js";

const SEND = "ayes_send(text, text, text, interval, integer, text)";
const SET_BACK = "select setval('ayes_jobs_number_seq', 1, false)";

function layoutIn(database: Database, pool: object = {}): Layout {
  return layoutOf(database.store(pool, true)) as Layout;
}

function nested(depth: number): string {
  return `${'[{"a":'.repeat(depth / 2)}0${"}]".repeat(depth / 2)}`;
}

async function migrated(server: SqlServer, how?: string): Promise<Database> {
  const database = await server.database(how);
  await layoutIn(database).migrate({});
  return database;
}

const CASES: Record<string, (t: Test, server: SqlServer) => Promise<void>> = {
  async "data reaches the handler unchanged, or is refused"(t, server) {
    const database = await migrated(server);
    const send = (data: string) => database.query(`select ayes_send('q', '${data}')`);
    const texts = String.raw`["\"9007199254740993", "\\ud800", "~ud800", "\ud83c\udf55", "\u0000", "${"[".repeat(600)}"]`;
    const kept = ["[9007199254740992, 9007199254740994, 1e23, 0.12345678901234567890]", texts, nested(256)];
    for (const data of kept) await send(data);
    for (const data of ["9007199254740993", String.raw`["\\", -1541815603606036481.0]`, "1152921504606846976"])
      await t.rejects(send(data), /would round/);
    for (const data of ["1e999", "[1E-999]"]) await t.rejects(send(data), /out of range/);
    for (const data of ['"\\uD800"', '{"\\udc00": 1}']) await t.rejects(send(data), /surrogate/);
    await t.rejects(send(`[${nested(256)}]`), /nested deeper/);
    const seen = await drained((await appOn(t, database)).queue("q"));
    t.equal(JSON.stringify(seen), JSON.stringify(kept.map((data) => JSON.parse(data))));
  },

  async "ids and groups have the limits of send()"(t, server) {
    const database = await migrated(server);
    const invisible = ["\u0085", "\u00ad", "\u200d", "\u2028", "\u202c", "\ue000", "\ufeff", "\u{1d173}", "\u{10ffff}"];
    for (const name of [...invisible, "", "x".repeat(129), "🍕".repeat(65)]) {
      for (const parameter of ["id", "group_name"])
        await t.rejects(database.query(`select ayes_send('q', '1', ${parameter} => '${name}')`), /must have 1 to 128/);
    }
  },

  async "an id is the same id for SQL and for send(), in each encoding"(t, server) {
    const ids = { UTF8: `é€${"🍕".repeat(63)}`, SQL_ASCII: "€".repeat(128), LATIN1: "é", WIN1252: "é €" };
    for (const [encoding, id] of Object.entries(ids)) {
      const database = await migrated(server, `encoding '${encoding}' template template0`);
      t.same(await database.query(`select ayes_send('q', '1', id => '${id}') as id`), [{ id }]);
      const queue = (await appOn(t, database)).queue("q");
      await queue.send(2, { id });
      t.strictSame(await drained(queue), [1], encoding);
    }
  },

  async "the keys of imported jobs deduplicate their ids until they expire"(t, server) {
    const database = await migrated(server);
    const keys = [
      [sentKey("q", "doné"), 9e15],
      [dataKey("q", "waiting"), null],
      [sentKey("q", "expired"), 1],
    ] as const;
    for (const [key, expires] of keys)
      await database.query(
        `insert into ayes_keys values (decode('${hexOf(key)}', 'hex'), '', '1', null, '1', ${expires})`,
      );
    await database.query("select ayes_send('q', '1', id) from unnest('{doné,waiting,expired}'::text[]) id");
    t.same(await database.query("select id from ayes_jobs"), [{ id: "expired" }]);
  },

  async "jobs that an older function has accepted can be listed, exported and cancelled"(t, server) {
    const [database, target] = [await migrated(server), await server.database()];
    const id = `${"🍕".repeat(100)}\u202c`;
    const texts = [nested(20_000), '"\\ud800"', "1e999", "9007199254740993"];
    for (const text of texts)
      await database.query(`select ayes_send('q', '0'); update ayes_jobs set data = '${text}' where data = '0'`);
    await database.query(`select ayes_send('ids', '1', 'a'); update ayes_jobs set id = '${id}' where id = 'a'`);
    await (await appOn(t, database)).send("other", JSON.parse(`${"[".repeat(256)}${"]".repeat(256)}`));
    const folder = temporaryFolder(t);
    writeFileSync(`${folder}/all.jsonl`, (await runAyes(folder, ["export", database.url])).out);
    t.match(await runAyes(folder, ["import", "all.jsonl", "--url", target.url]), { code: 0 });
    for (const [one, state] of [
      [database, "waiting"],
      [target, "failed"],
    ] as const) {
      const app = await appOn(t, one);
      t.strictSame((await app.queue("q").list({ state })).map(({ data }) => data).sort(), texts.toSorted());
      t.equal(await app.queue("ids").cancel(id), true);
    }
  },

  async "serializable transactions with different ids all commit, and duplicates add nothing"(t, server) {
    const database = await migrated(server);
    const queue = (await appOn(t, database)).queue("q");
    for (const id of ["recent", "old"]) await queue.send(0, { id });
    await drained(queue);
    const both = [await begin(t, database, "serializable"), await begin(t, database, "serializable")];
    for (const [index, transaction] of [...both, ...both].entries()) {
      await queue.send(0, { id: `sent ${index}`, transaction });
      await queue.send(0, { id: `replacing ${index}`, replace: true, transaction });
      await transaction.query(`select ayes_send('q', '0', 'by SQL ${index}')`);
    }
    for (const transaction of both) await transaction.query("commit");
    t.equal((await drained(queue)).length, 12);
    await database.query("update ayes_jobs set deduplicates_until = 1 where id = 'old'");
    const transaction = await begin(t, database, "serializable");
    for (const id of ["recent", "old", "old"]) await queue.send(id, { id, transaction });
    await transaction.query("commit");
    t.strictSame(await drained(queue), ["old"]);
  },

  async "a sequence that is behind loses no job"(t, server) {
    const database = await migrated(server);
    await database.query(`select ayes_send('other', '0') from generate_series(1, 2000); ${SET_BACK}`);
    await database.query("create role sender; grant select, insert, update on ayes_jobs to sender");
    await t.rejects(database.query("set local role sender; select ayes_send('q', '0', 'a')"), /already in use/);
    const queue = (await appOn(t, database)).queue("q");
    const transaction = await begin(t, database);
    const sends = [
      () => queue.send(0, { transaction }),
      () => queue.send(1, { id: "b", transaction }),
      () => transaction.query("select ayes_send('q', '2')"),
      () => queue.send(3),
      () => queue.send(4, { id: "c" }),
    ];
    for (const send of sends) {
      await send();
      await transaction.query(`commit; ${SET_BACK}; begin`);
    }
    t.strictSame(await drained(queue), numbers(5));
    const isAhead = async () =>
      (await database.query("select from ayes_jobs_number_seq where last_value > 2000")).length > 0;
    await until("the running application has moved the sequence", isAhead);
  },

  async "migrate repairs the functions of a renamed schema, and quotes any role"(t, server) {
    const database = await migrated(server);
    const grant = "$ayes_migration$ $ayes$ '";
    await database.query(`alter schema public rename to jobs; create role "${grant}"`);
    const layout = layoutIn(database, { options: "-c search_path=jobs" });
    t.match(await layout.migrate({}), { replaced: ["ayes_send()"] });
    t.equal((await layout.migrate({})).replaced, undefined);
    await database.query(await layout.script({ grant }));
    await database.query(`set local role "${grant}"; select jobs.ayes_send('q', '1'::jsonb)`);
    t.same(await database.query("select data from jobs.ayes_jobs"), [{ data: "1" }]);
  },

  async "an application replaces an older function if it may, and otherwise warns and works"(t, server) {
    const database = await server.database();
    await database.query("create role clerk login");
    await layoutIn(database).migrate({ grant: "clerk" });
    const where = `where oid = '${SEND}'::regprocedure`;
    const stored = () => database.query(`select prosrc, prosecdef, proconfig from pg_proc ${where}`);
    const setBody = (body: string) => database.query(`update pg_proc set prosrc = '${body}' ${where}`);
    await database.query(`alter function ${SEND} security definer set search_path = pg_catalog`);
    const current = await stored();
    await setBody("begin return null; end");
    const [insert] = await database.query("select proname from pg_proc where proname ~ '^ayes_insert_'");
    await database.query(`drop routine ${insert?.proname}`);
    const said: string[] = [];
    await using clerk = await join(
      { db: database.store({ user: "clerk" }, true) },
      { log: ({ says }) => said.push(says) },
    );
    t.match(said.join(), /outdated SQL function ayes_send.*ayes migrate/);
    const transaction = await begin(t, database);
    await clerk.send("q", 1, { id: "a", transaction });
    await transaction.query("commit");
    t.strictSame(await drained(clerk.queue("q")), [1]);
    await (await appOn(t, database)).send("q", 2);
    t.strictSame(await stored(), current);
    await setBody("/* revision 1000 */ begin return null; end");
    await layoutIn(database).migrate({});
    t.match(await stored(), [{ prosrc: /revision 1000/ }], "the function of a newer release stays");
  },
};

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  for (const [name, run] of Object.entries(CASES)) await t.test(name, (t) => run(t, server));
});
