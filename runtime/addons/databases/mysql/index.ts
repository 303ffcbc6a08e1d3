/** MariaDB and MySQL as stores that take part in transactions, by XA, or decide for others. */

import { type DatabaseParticipant, type Decider, STORE_RULES } from "../../../api/participants.js";
import { requireOptions } from "../../../validation/options.js";
import { refuseSchema } from "../layout.js";
import { Server } from "./connection.js";
import { MysqlDecider } from "./decider.js";
import { driverPoolOf } from "./drivers/pools.js";
import { MysqlParticipant } from "./participant.js";
import type { ConnectionOf, MysqlPool } from "./pool-types.js";

export type { MysqlPool } from "./pool-types.js";

/**
 * Makes a MariaDB or MySQL database the deciding database of every transaction that uses it, even if it could prepare
 * transactions. Ayes prepares the other participants first, and then commits this database together with a row in `ayes_decisions`.
 */
export function mysql<Pool extends MysqlPool>(pool: Pool, options: { decides: true }): Decider<ConnectionOf<Pool>>;
/**
 * Wraps a MariaDB or MySQL database so that it can take part in transactions, using XA. `pool` is a `mysql2` or `mariadb` pool,
 * and `t.join` resolves with one of its connections. Tested with MariaDB 10.11 and MySQL 9.5.
 *
 * If the server cannot prepare transactions, as in a Galera cluster, it becomes the deciding database of each transaction that
 * uses it. A transaction can include only one such database.
 */
export function mysql<Pool extends MysqlPool>(
  pool: Pool,
  options?: { decides?: false },
): DatabaseParticipant<ConnectionOf<Pool>>;
export function mysql(pool: MysqlPool, options: { decides?: boolean } = {}): unknown {
  refuseSchema("mysql", options, "Ayes keeps its tables in the default database of the pool");
  requireOptions("mysql", options, STORE_RULES);
  const server = new Server(driverPoolOf(pool));
  return options.decides ? new MysqlDecider(server) : new MysqlParticipant(server);
}
