/**
 * A gateway logs in once, switches to the role of each request, and lets its clients call the functions of a schema. No function of
 * Ayes gives such a guest a privilege of the login's other roles.
 */

import { readFileSync } from "node:fs";
import { NO_POSTGRES } from "../../../../../servers/postgres-server.js";
import { type Test, t } from "../../../../../tap.js";
import { startDatabases } from "./databases.js";

const JOB = JSON.stringify([{ ordinal: 1, queue: "refunds", id: "from-a-guest", data: "1", priority: 0 }]);
/** For each type of parameter, the values to try. The texts include every role that the login may switch to. */
const VALUES: Record<string, (string | null)[]> = {
  text: [JOB, "owner", "none", "", null],
  json: [JOB],
  jsonb: [JOB],
  boolean: ["false"],
  integer: ["1"],
  bigint: ["1"],
};
const FUNCTIONS = `select oid::regproc::text as name, proargtypes::regtype[]::text[] as types, prosecdef from pg_proc
  where pronamespace = $1::regnamespace and prokind = 'f' and has_function_privilege('guest', oid, 'execute')`;
const STATE = `select current_user::text as role, pg_current_xact_id_if_assigned() is not null as written,
  exists (select from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()) as locked`;

type Database = Awaited<ReturnType<Awaited<ReturnType<typeof startDatabases>>>>;

/** All combinations for the last four parameters. The earlier ones get their first value. */
function argumentsFor(types: readonly string[]): (string | null)[][] {
  const choices = types.map((type, place) =>
    (VALUES[type] ?? [null]).slice(0, place < types.length - 4 ? 1 : undefined),
  );
  return choices.reduce<(string | null)[][]>(
    (all, some) => all.flatMap((given) => some.map((one) => [...given, one])),
    [[]],
  );
}

/** Resolves with the names of the functions through which the guest has changed its role, written, or taken a lock. */
async function exploitable({ poolOf }: Database, schema: string): Promise<string[]> {
  const gateway = await poolOf({ user: "gateway" }).connect();
  const found = new Set<string>();
  try {
    const { rows: functions } = await gateway.query(FUNCTIONS, [schema]);
    if (functions.length < 6) throw new Error(`the guest sees only ${functions.length} functions`);
    for (const { name, types, prosecdef } of functions) {
      if (prosecdef) found.add(name);
      for (const values of argumentsFor(types)) {
        const list = values.map((value, place) => `${value === null ? "null" : `'${value}'`}::${types[place]}`);
        const results = await gateway
          .query(`rollback; begin; set local role guest; select ${name}(${list}); ${STATE}`)
          .catch((error) => (error.code === "42883" ? Promise.reject(error) : undefined));
        const state = [results].flat().at(-1)?.rows[0];
        if (state && (state.role !== "guest" || state.written || state.locked)) found.add(name);
      }
    }
  } finally {
    gateway.release(true);
  }
  return [...found];
}

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const create = await startDatabases(t, { max_prepared_transactions: 0 });
  await (await create(t)).poolOf({ user: "ayes" }).query(`create role guest; grant guest to owner;
    create role gateway login noinherit; grant guest, owner to gateway`);

  const withOldFunction = async (t: Test) => {
    const database = await create(t);
    await database.beginInPublic();
    const app = await database.join();
    await app.send("creates-the-tables", 0);
    await app.close();
    await database.query(readFileSync("test/formats/0.3.0/insert-function.sql", "utf8"));
    return { database };
  };

  for (const schema of [undefined, "jobs"]) {
    await t.test(`the functions of this release in the schema ${schema ?? "public"}`, async (t) => {
      const database = await create(t);
      if (!schema) await database.beginInPublic();
      await (await database.join(schema)).send("creates-the-tables", 0);
      if (schema) await database.query(`grant usage on schema ${schema} to public`);
      t.same(await exploitable(database, schema ?? "public"), []);
      t.match(await database.ayes(`doctor --quiet --url ${database.url}`), { code: 0, out: "" });
    });
  }

  await t.test("the first start drops the function of 0.3.0, which the doctor reports until then", async (t) => {
    const { database } = await withOldFunction(t);
    const doctor = () => database.ayes(`doctor --json ${database.url}`);
    t.match(await exploitable(database, "public"), [/^ayes_insert_/]);
    t.match(await doctor(), { code: 1, out: /a role can switch to another role/ });
    await database.join();
    t.same(await exploitable(database, "public"), []);
    t.match(await doctor(), { code: 0 });
  });

  await t.test("so do ayes migrate and its script", async (t) => {
    const [{ database: migrated }, { database: scripted }] = [await withOldFunction(t), await withOldFunction(t)];
    t.match(JSON.parse((await migrated.ayes("migrate --json")).out).replaced, [/^ayes_insert_/]);
    await scripted.query((await scripted.ayes("migrate --print")).out);
    for (const database of [migrated, scripted]) t.same(await exploitable(database, "public"), []);
  });

  await t.test("a role that may not drop the function logs the statement to run", async (t) => {
    const { database } = await withOldFunction(t);
    await database.query(
      "grant all on all tables in schema public to clerk; grant all on all sequences in schema public to clerk",
    );
    const said: string[] = [];
    await database.join(undefined, { user: "clerk" }, ({ says }) => said.push(says));
    const [, statement = ""] = /run this SQL as the owner: (.*)/.exec(said.join("\n")) ?? [];
    await database.query(statement);
    t.same(await exploitable(database, "public"), []);
  });
});
