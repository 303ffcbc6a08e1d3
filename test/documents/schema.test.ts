/** The SQL on the page about migrations creates the tables that Ayes would create, and is enough for a restricted role. */

import { Pool } from "pg";
import t from "tap";
import { join, postgres } from "../../runtime/client.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { textOf } from "./pages.js";

const LAYOUT = `select table_name || ' ' || column_name || ' ' || data_type || ' ' || is_nullable as line
  from information_schema.columns where table_name ~ '^ayes_'
  union all select indexdef from pg_indexes where tablename ~ '^ayes_' order by 1`;

t.test("the migration for PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const owner = new Pool(server.options);
  const restricted = new Pool({ ...server.options, user: "shop" });
  const automatic = new Pool({ ...server.options, database: "automatic" });
  t.teardown(async () => {
    await Promise.all([owner.end(), restricted.end(), automatic.end()]);
    await server.stop();
  });
  await owner.query("create database automatic");
  await owner.query("create role shop login; revoke create on schema public from public");
  await owner.query(/^```sql\n(.*?)^```/ms.exec(textOf("docs/operations/schema.md"))?.[1] ?? "");
  for (const pool of [restricted, automatic]) {
    await using app = await join({ db: postgres(pool) }, { aborts: "throw" });
    await app.send("mails", 7);
    t.equal(await new Promise((resolve) => app.work("mails", (job) => resolve(job.data))), 7);
  }
  t.same((await owner.query(LAYOUT)).rows, (await automatic.query(LAYOUT)).rows);
});
