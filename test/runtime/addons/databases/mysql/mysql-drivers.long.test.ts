/** MariaDB keeps the contract over the other kinds of pools. */

import { MariadbServer, NO_MARIADB } from "../../../../servers/mariadb-server.js";
import { t } from "../../../../tap.js";
import { DRIVERS } from "./mysql-entries.js";
import { proveContract } from "./mysql-proof.js";

t.test("MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  t.teardown(() => server.stop());
  for (const driver of DRIVERS.slice(1)) await t.test(`over ${driver}`, (t) => proveContract(t, server, driver));
});
