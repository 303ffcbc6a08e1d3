/** A send in the transaction of a role without privileges on the job tables: the job is written, and the transaction keeps its role. */

import { Pool } from "pg";
import { postgres } from "../../../../../runtime/client.js";
import { type Client as Application, HAS_LIBRARIES, type Library } from "../../../../combinations/client.js";
import { ORMS } from "../../../../combinations/orm-clients.js";
import * as clients from "../../../../combinations/postgres-clients.js";
import { join } from "../../../../fixture.js";
import { skipWithout } from "../../../../requirements.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { type Test, t } from "../../../../tap.js";

const LIBRARIES: Record<string, Library> = {
  pg: clients.pgClient,
  "postgres.js": clients.postgresJsClient,
  Prisma: clients.prismaClient,
  Kysely: clients.kyselyClient,
  Sequelize: ORMS["Sequelize over pg"].open,
};
const skip = NO_POSTGRES || skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);

t.test("PostgreSQL", { skip }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  const admin = new Pool(server.options);
  t.teardown(() => admin.end());
  await admin.query("create role tenant");
  let databases = 0;

  const install = async (t: Test, options: { schema?: string }) => {
    databases += 1;
    const address = { ...server.options, database: `shop${databases}` };
    await admin.query(`create database ${address.database}`);
    const pool = new Pool(address);
    const app = await join({ db: postgres(pool, { ...options, decides: true }) }, { aborts: "throw" });
    t.teardown(() => app.close().then(() => pool.end()));
    await pool.query("create schema notes; grant usage on schema notes to tenant");
    await pool.query("create table notes.seen (role text); grant insert on notes.seen to tenant");
    await app.transaction((tx) => tx.send("first", 0), { deadlineMs: 60_000 });
    return { address, pool, app };
  };

  for (const options of [{}, { schema: "private" }]) {
    await t.test(`in the schema ${options.schema ?? "public"}`, async (t) => {
      const { address, pool, app } = await install(t, options);
      const { app: other } = await install(t, options);
      for (const [name, library] of Object.entries(LIBRARIES)) {
        const client = (await library({ address, decides: true, connections: 1 })) as Application;
        t.teardown(() => client.close());
        await client.begin?.(async (transaction) => {
          const noteRole = () => client.run(transaction, "insert into notes.seen values (current_user)");
          await client.run(transaction, "set local role tenant");
          for (const how of [{}, { id: "once" }, { id: "once" }]) {
            await app.send(name, 1, { ...how, transaction });
            await noteRole();
          }
          await t.rejects(other.send(name, 2, { transaction }), { code: "invalid", message: /another database/ });
          await noteRole();
        });
        const { rows } = await pool.query("delete from notes.seen returning role");
        t.same(rows, Array(4).fill({ role: "tenant" }), `${name} keeps its role`);
        t.match(await app.queue(name).counts(), { ready: 2 });
      }
    });
  }

  await t.test("a send works after the default schema has been closed to other roles", async (t) => {
    const { pool, app } = await install(t, {});
    const transaction = await pool.connect();
    t.teardown(() => transaction.release());
    await transaction.query("revoke usage on schema public from public; begin; set local role tenant");
    await app.send("mails", 0, { transaction });
    await transaction.query("commit");
    t.match(await app.queue("mails").counts(), { ready: 1 });
  });

  await t.test("a login that may not switch to the pool's role sends as itself", async (t) => {
    const { address, pool } = await install(t, {});
    const { rows } = await admin.query("show server_version_num");
    // Before PostgreSQL 16, every member of a role may switch to it.
    const grant =
      Number(rows[0].server_version_num) >= 160_000
        ? "grant staff to billing with inherit true, set false"
        : "grant all on all tables in schema public to billing";
    await pool.query(`create role staff; create role billing login; ${grant};
      grant all on all tables in schema public to staff; grant all on all sequences in schema public to staff`);
    const staff = new Pool({ ...address, options: "-c role=staff" });
    const app = await join({ db: postgres(staff, { decides: true }) }, { aborts: "throw" });
    t.teardown(() => app.close().then(() => staff.end()));
    for (const [name, library] of Object.entries(LIBRARIES)) {
      const options = { address: { ...address, user: "billing" }, decides: true, connections: 1 };
      const client = (await library(options)) as Application;
      t.teardown(() => client.close());
      await client.begin?.(async (transaction) => void (await app.send(name, 1, { transaction })));
      t.match(await app.queue(name).counts(), { ready: 1 }, name);
    }
  });
});
