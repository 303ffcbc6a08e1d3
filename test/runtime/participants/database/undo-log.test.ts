/** A rollback to a savepoint undoes the jobs of `t` since that savepoint. The libraries are in test/examples/projects/orms. */

import { join } from "../../../fixture.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { startSqlServer } from "../../../servers/sql-servers.js";
import { t } from "../../../tap.js";
import { appOn, drained } from "../../jobs/tables/scene.js";

/** A number writes a row and sends a job, and a text is a statement. */
const SCRIPTS: readonly (readonly (string | number)[])[] = [
  ["begin", 1, "rollback"],
  [1, "begin", 2, "begin", 3, "commit", "rollback", 4, "begin", 5, "commit"],
  ['SAVEPOINT "a"', 1, "rollback /* ; */ work to A;", 2, "rollback to savepoint a", 3, "select '; rollback to a'"],
  ["savepoint a", 1, "savepoint a", 2, "release a", "rollback to a", 3],
  ["savepoint a", 1, "savepoint a", 2, "select 1 / 0", "release a", "rollback to a", 3],
];

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  const database = await server.database();
  const app = await appOn(t, database);
  await database.query("create table notes (number integer)");
  for (const script of SCRIPTS) {
    await app.transaction(async (tx) => {
      const db = await tx.join("db");
      for (const step of script) {
        if (typeof step === "number") tx.send("q", step);
        await db.query(typeof step === "number" ? `insert into notes values (${step})` : step).catch(() => undefined);
      }
    });
    const rows = await database.query("delete from notes returning number");
    t.strictSame(await drained(app.queue("q")), rows.map(({ number }) => number).sort(), script.join(", "));
  }

  const stores = { db: database.store({}, true), other: (await server.database()).store() };
  await using both = await join(stores, { aborts: "throw" });
  await both.send("q", "kept", { id: "kept" });
  const cancelInSavepoint = (joinsOther: boolean) =>
    both.transaction(async (tx) => {
      const db = await tx.join("db");
      if (joinsOther) await tx.join("other");
      await db.query("begin");
      tx.cancel("q", "kept");
      await db.query("rollback");
    });
  await cancelInSavepoint(false);
  await t.rejects(cancelInSavepoint(true), { code: "invalid", message: /only one of the transaction's databases/ });
  t.strictSame(await drained(app.queue("q")), ["kept"]);
});
