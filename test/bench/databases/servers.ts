/** The servers of a measurement, which flush each commit, and what programs write there by hand. */

import { createPool, type Pool as MysqlPool } from "mysql2/promise";
import { Pool } from "pg";
import { MariadbServer, NO_MARIADB } from "../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import type { Row } from "../applications.js";

/** A row of the program's own, in either database. */
export const INSERT = "insert into entries (text) values ('tea')";
export const PUT = "insert into sold values ($1, $2) on conflict (name) do update set value = excluded.value";
export const COUNT = "insert into counts values ($1, 1) on conflict (name) do update set value = counts.value + 1";
export const SEND = "insert into outbox (queue, data) values ('mail', $1)";
/** Connections of each pool. */
export const MANY = 32;

const TABLES = `create table entries (id serial primary key, text text);
  create table sold (name text primary key, value json);
  create table counts (name text primary key, value bigint);
  create table outbox (id bigserial primary key, queue text, data json)`;

export type Pools = { pg: Pool; maria: MysqlPool };

/** Starts both servers for one measurement. `prepared`: how many transactions PostgreSQL may promise. */
export async function withDatabases(prepared: number, measure: (pools: Pools) => Promise<Row[]>): Promise<Row[]> {
  if (NO_POSTGRES || NO_MARIADB) {
    console.error(`databases are not measured: ${NO_POSTGRES || NO_MARIADB}`);
    return [];
  }
  const server = await PostgresServer.start({ fsync: "on", max_prepared_transactions: prepared });
  const other = await MariadbServer.start({ debug_no_sync: 0, innodb_flush_log_at_trx_commit: 1 });
  // Connections stay while other kinds have their turns.
  const pg = new Pool({ ...server.options, max: MANY, idleTimeoutMillis: 0 });
  const maria = createPool({ ...other.options, connectionLimit: MANY });
  try {
    await pg.query(TABLES);
    await maria.query("create table entries (id int primary key auto_increment, text varchar(40)) engine=innodb");
    return await measure({ pg, maria });
  } finally {
    await Promise.all([pg.end(), maria.end()]);
    await Promise.all([server.stop(), other.stop()]);
  }
}

/** One transaction with the row, and these statements with their values. */
export async function byHand(pool: Pool, ...statements: (readonly [text: string, ...values: string[]])[]) {
  const client = await pool.connect();
  await client.query("begin");
  await client.query(INSERT);
  for (const [text, ...values] of statements) await client.query(text, values);
  await client.query("commit");
  client.release();
}
