/** PostgreSQL as a store of transactions, over a pool of `pg`, with a server of the test. */

import { Pool } from "pg";
import { postgres } from "../../../../../runtime/client.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { t } from "../../../../tap.js";
import { keepsContract } from "./postgres-contract.js";
import { TABLE } from "./postgres-entries.js";

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  const outside = new Pool(server.options);
  outside.on("error", () => undefined);
  t.teardown(() => outside.end());
  await outside.query(TABLE);

  await t.test("keeps the contract", async (t) => {
    const unfit = async () => {
      const other = await PostgresServer.start({ max_prepared_transactions: 0 });
      const pool = new Pool(other.options);
      const findings = await postgres(pool).check();
      await pool.end();
      await other.stop();
      return { findings, setting: "max_prepared_transactions" };
    };
    keepsContract(t, { server, outside, options: server.options, unfit });
  });
});
