/** MariaDB as a store of transactions, over a pool of mysql2, with a server of the test. */

import { MariadbServer, NO_MARIADB } from "../../../../servers/mariadb-server.js";
import { t } from "../../../../tap.js";
import { proveContract } from "./mysql-proof.js";

t.test("MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  t.teardown(() => server.stop());
  await t.test("keeps the contract", (t) => proveContract(t, server, "mysql2/promise"));
});
