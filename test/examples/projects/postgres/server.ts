/** A server for each library, with an empty table of orders. */

import { Client } from "pg";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";

export { NO_POSTGRES };
export const PATIENCE_MS = 120_000;

type Served = AsyncDisposable & Pick<PostgresServer, "options">;

export async function startServer(): Promise<Served> {
  const server = await PostgresServer.start();
  const client = new Client(server.options);
  await client.connect();
  await client.query("create table orders (id text primary key, item text not null)");
  await client.end();
  return { options: server.options, [Symbol.asyncDispose]: () => server.stop() };
}
