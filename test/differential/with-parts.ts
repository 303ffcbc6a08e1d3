/** Opens the targets of all parts, with a PostgreSQL server if this computer has one. */

import pg from "pg";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { openParts } from "./parts.js";
import type { Part } from "./search.js";

export async function withParts(work: (parts: Record<string, Part>) => Promise<void>): Promise<void> {
  const server = NO_POSTGRES ? undefined : await PostgresServer.start();
  const pool = server && new pg.Pool(server.options);
  const { parts, close } = await openParts(pool);
  try {
    await work(parts);
  } finally {
    await close();
    await pool?.end();
    await server?.stop();
  }
}
