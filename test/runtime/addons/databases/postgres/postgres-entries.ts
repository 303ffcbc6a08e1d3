/** Entries of the contract in a table of PostgreSQL, over a pool of `pg`. */

import { Pool, type PoolClient, type PoolConfig } from "pg";
import { type OpenedParticipant, postgres } from "../../../../../runtime/client.js";

export const TABLE = "create table if not exists entries (name text primary key, text text)";
const WRITE = "insert into entries values ($1, $2) on conflict (name) do update set text = excluded.text";

export async function open(options: PoolConfig): Promise<OpenedParticipant<PoolClient>> {
  const pool = new Pool(options);
  // A server that is killed closes the connections that are idle.
  pool.on("error", () => undefined);
  return { participant: postgres(pool), write: (name, text) => write(pool, name, text), close: () => pool.end() };
}

export function write(client: Pick<PoolClient, "query">, name: string, text: string): Promise<unknown> {
  return client.query(WRITE, [name, text]);
}

export async function read(client: Pick<PoolClient, "query">, name: string): Promise<string | undefined> {
  const { rows } = await client.query<{ text: string }>("select text from entries where name = $1", [name]);
  return rows[0]?.text;
}
