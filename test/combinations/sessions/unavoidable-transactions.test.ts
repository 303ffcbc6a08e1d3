/** Some settings of MariaDB and MySQL leave a transaction on every connection, so Ayes cannot keep out of those. */

import { NO_LIBRARIES } from "../../oldest/libraries.js";
import { SKIP } from "../../servers/sql-servers.js";
import { t } from "../../tap.js";
import { insert, runWorker, servers, start, useAyes } from "./shared-pool-scene.js";
import { latest, type Untyped } from "./shared-pools.js";

const skip = NO_LIBRARIES || SKIP.MariaDB;
t.teardown(() => servers.stop());

t.test("without autocommit, what the application has left is rolled back with one warning", { skip }, async (t) => {
  const row = latest("mysql2");
  const open: typeof row.open = async (...given) => {
    const pool = await row.open(...given);
    pool.db.on("connection", (connection: Untyped) => connection.query("set autocommit = 0"));
    return pool;
  };
  const scene = await start(t, { ...row, open }, 1);
  await runWorker(t, scene, "others", 1);
  t.same(scene.warnings, [], "Ayes itself leaves no transaction");
  await scene.pool.borrow((query) => query(insert("lost")));
  await useAyes(t, scene);
  await scene.pool.borrow((query) => query("select * from orders"));
  await runWorker(t, scene, "mails", 3);
  t.match(scene.warnings, [/rolled it back, because the connection has no autocommit/]);
});

// MySQL sets the status flag for autocommit even in such a session.
t.test(
  "a session of MySQL inherits autocommit = 0 from the server",
  { skip: NO_LIBRARIES || SKIP.MySQL },
  async (t) => {
    const row = latest("mysql2");
    const open: typeof row.open = async (...given) => {
      const first = await row.open(...given);
      await first.borrow((query) => query("set global autocommit = 0"));
      await first.close();
      const pool = await row.open(...given);
      await pool.borrow((query) => query("select * from orders"));
      return pool;
    };
    const scene = await start(t, { ...row, server: "MySQL" as Untyped, open }, 1);
    t.match(scene.warnings, [/rolled it back, because the connection has no autocommit/]);
  },
);

t.test("the transaction that a chained COMMIT begins does not exhaust the pool", { skip }, async (t) => {
  const scene = await start(t, latest("mysql2"), 1);
  await scene.pool.borrow(async (query) => {
    for (const text of ["set completion_type = 'CHAIN'", "begin", "commit"]) await query(text);
  });
  await useAyes(t, scene);
  t.match(scene.warnings, [/rolled it back, because completion_type/]);
});
