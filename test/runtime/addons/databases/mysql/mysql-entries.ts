/** Entries of the contract in a table of MariaDB, over each kind of pool. */

import { createPool as createMariadbPool } from "mariadb";
import { createPool as createCallbackPool } from "mysql2";
import { createPool } from "mysql2/promise";
import { mysql, type OpenedParticipant } from "../../../../../runtime/client.js";

export const DRIVERS = ["mysql2/promise", "mysql2", "mariadb"] as const;

export type Driver = (typeof DRIVERS)[number];

export type Options = {
  driver: Driver;
  server: { socketPath: string; user: string; database: string };
};

type Asked = { query(text: string, values?: string[]): Promise<unknown> };

export const TABLE =
  "create table if not exists entries (name varchar(40) primary key, text varchar(40)) engine=innodb";
const WRITE = "insert into entries values (?, ?) on duplicate key update text = values(text)";

export async function open({ driver, server }: Options): Promise<OpenedParticipant<object>> {
  const options = { ...server, connectionLimit: 4 };
  if (driver === "mariadb") {
    const pool = createMariadbPool(options);
    return opened(mysql(pool), pool);
  }
  if (driver === "mysql2/promise") {
    const pool = createPool(options);
    return opened(mysql(pool), pool);
  }
  const pool = createCallbackPool(options);
  return opened(mysql(pool), pool.promise());
}

function opened(participant: OpenedParticipant<object>["participant"], pool: Asked & { end(): Promise<unknown> }) {
  return { participant, write: (name: string, text: string) => write(pool, name, text), close: () => pool.end() };
}

export function write(handle: object, name: string, text: string): Promise<unknown> {
  return asked(handle).query(WRITE, [name, text]);
}

export async function read(handle: object, name: string): Promise<string | undefined> {
  const answer = await asked(handle).query("select text from entries where name = ?", [name]);
  // mysql2 gives the rows and their columns, mariadb the rows.
  const [first] = answer as ({ text: string } | { text: string }[])[];
  return (Array.isArray(first) ? first[0] : first)?.text;
}

/** The handle with promises: that of a pool with callbacks has them on demand. */
export function asked(handle: object): Asked {
  return ("promise" in handle ? (handle as { promise(): object }).promise() : handle) as Asked;
}
