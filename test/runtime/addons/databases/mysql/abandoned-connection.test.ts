/** The mariadb driver removes all listeners from a socket that fails, including those of Ayes. */

import { createPool } from "mariadb";
import { driverPoolOf } from "../../../../../runtime/addons/databases/mysql/drivers/pools.js";
import { TIMED_OUT, within } from "../../../../../runtime/async/deadline.js";
import { MariadbServer, NO_MARIADB } from "../../../../servers/mariadb-server.js";
import { t } from "../../../../tap.js";

t.test("an abandoned connection counts as closed after its late answer", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const pool = createPool({ ...server.options, connectionLimit: 1 });
  t.teardown(() => pool.end().then(() => server.stop()));
  const connection = await driverPoolOf(pool).connect();
  connection.ask("select sleep(1)").catch(() => undefined);
  const abandoned = connection.destroy();
  t.ok(abandoned);
  if (abandoned) t.not(await within(20_000, abandoned.closed), TIMED_OUT);
});
