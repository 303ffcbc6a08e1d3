/** The tests that name MySQL run against Oracle's server, although MariaDB installs a `mysqld` too. */

import { createConnection } from "mysql2/promise";
import { t } from "../tap.js";
import { MysqlServer, NO_MYSQL } from "./mysql-server.js";

t.test("the server is MySQL, and takes its settings", { skip: NO_MYSQL }, async (t) => {
  const server = await MysqlServer.start({ max_connections: 17 });
  t.teardown(() => server.stop());
  const connection = await createConnection(server.options);
  const [rows] = await connection.query("select version() as version, database() as db, @@max_connections as most");
  await connection.end();
  t.match(rows, [{ version: /^\d+\.(?!.*MariaDB)/, db: "test", most: 17 }]);
});
