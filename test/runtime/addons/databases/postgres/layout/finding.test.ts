/** An application without the option `schema` finds the installation that it has used, whatever happens around that installation. */

import { NO_POSTGRES } from "../../../../../servers/postgres-server.js";
import { t } from "../../../../../tap.js";
import { startDatabases } from "./databases.js";

const quiet = (): undefined => undefined;
const AS_CLERK = { user: "clerk" };
const IN_PUBLIC = "select typname from pg_type where typnamespace = 'public'::regnamespace";
/** The objects that `initdb` creates have lower numbers. */
const COMMENTS = "select description from pg_description where objoid >= 16384";

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const create = await startDatabases(t);

  await t.test("an installation needs no comment and nothing in public, and a move needs no comment", async (t) => {
    const db = await create(t);
    await (await db.join()).put("a", 1);
    t.same([await db.query(IN_PUBLIC), await db.query(COMMENTS)], [[], []]);
    t.match(await db.ayes("migrate --schema jobs --from ayes"), { code: 0 });
    t.same(await db.query(COMMENTS), []);
    await t.rejects(db.join(), { code: "invalid", message: /Pass \{ schema: "jobs" \}/ });
  });

  await t.test("the domain of 0.12.0 leads to the tables, with and without its comment", async (t) => {
    const db = await create(t);
    await (await db.join("ayes")).put("a", 1);
    await db.query("create schema annex; create domain public.ayes_decisions as text");
    for (const comment of ["'ayes'", "null"]) {
      await db.query(`comment on domain public.ayes_decisions is ${comment}`);
      for (const path of ["public", "annex,public"]) {
        t.equal((await (await db.join(undefined, { options: `-c search_path=${path}` })).get("a")).value, 1);
      }
    }
  });

  await t.test("a role that may not create in public keeps its keys when it gets a schema", async (t) => {
    const db = await create(t);
    await db.query(`grant create on database ${db.pool.options.database} to clerk`);
    await (await db.join(undefined, AS_CLERK)).put("a", 1);
    await db.poolOf(AS_CLERK).query("create schema clerk");
    t.equal((await (await db.join(undefined, AS_CLERK)).get("a")).value, 1);
    t.same(await db.schemas(), ["ayes"]);
  });

  await t.test("a role that may have used an installation of the option has to name a schema", async (t) => {
    const db = await create(t);
    await (await db.join("ayes")).put("a", 1);
    await db.query("create schema owner");
    const message = /in the schema "ayes". Nothing was written.*separate installation.*"owner"/;
    await t.rejects(db.join(undefined, {}, quiet), { code: "invalid", message });
    t.match(await db.ayes("migrate"), { code: 2, err: /in the schema "ayes"/ });
    t.same(await db.schemas(), ["ayes"]);
    t.equal((await (await db.join("owner")).get("a")).value, undefined);
  });

  await t.test("a tenant with its own role or search_path stays apart from the default installation", async (t) => {
    const db = await create(t);
    await (await db.join()).put("a", 1);
    await db.poolOf({ user: "ayes" }).query("create schema clerk authorization clerk");
    await db.query("create schema owner");
    for (const tenant of [AS_CLERK, { options: "-c search_path=owner" }]) {
      t.equal((await (await db.join(undefined, tenant, quiet)).get("a")).value, undefined);
    }
    t.same(await db.schemas(), ["ayes", "clerk", "owner"]);
  });
});
