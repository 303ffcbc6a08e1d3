/** A node of a Galera cluster, which has no XA, decides for others. */

import { existsSync } from "node:fs";
import { createPool } from "mysql2/promise";
import { type LogEntry, mysql } from "../../../../../runtime/client.js";
import { freePorts } from "../../../../contract/ports.js";
import { join } from "../../../../fixture.js";
import { skipWithout } from "../../../../requirements.js";
import { MariadbServer, NO_MARIADB } from "../../../../servers/mariadb-server.js";
import { t } from "../../../../tap.js";
import { PlainStore } from "../../../participants/memory-participant.js";

const PROVIDER = "/usr/lib/galera/libgalera_smm.so";
const skip = NO_MARIADB || skipWithout("Galera", existsSync(PROVIDER));

t.test("it commits together with a store that promises", { skip }, async (t) => {
  const [port, receiving] = await freePorts(2);
  const own = `gmcast.listen_addr=tcp://127.0.0.1:${port};ist.recv_addr=127.0.0.1:${receiving};gcache.size=1M`;
  const server = await MariadbServer.start({
    wsrep_on: "ON",
    wsrep_provider: PROVIDER,
    wsrep_provider_options: own,
    wsrep_cluster_address: "gcomm://",
    wsrep_node_address: "127.0.0.1",
    binlog_format: "ROW",
    innodb_autoinc_lock_mode: 2,
  });
  const pool = createPool(server.options);
  const stock = new PlainStore();
  const said: LogEntry[] = [];
  await pool.query("create table orders (id int primary key)");
  const both = await join({ stock, orders: mysql(pool) }, { aborts: "throw", log: (entry) => void said.push(entry) });
  t.teardown(async () => {
    await both.close();
    await pool.end();
    await server.stop();
  });
  t.match(said, [{ event: "store-decides", says: /Galera clusters do not support XA/ }]);
  const sell = (id: number) =>
    both.transaction(async (t) => {
      (await t.join("stock")).set(String(id), -1);
      await (await t.join("orders")).query("insert into orders values (?)", [id]);
    });
  await Promise.all([sell(1), sell(2)]);
  await t.rejects(sell(1), { message: /Duplicate entry/ });
  t.same((await pool.query("select id from orders order by id"))[0], [{ id: 1 }, { id: 2 }]);
  t.same([...stock.committed.keys()].sort(), ["1", "2"]);
});
