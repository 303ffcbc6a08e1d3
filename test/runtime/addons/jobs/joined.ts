/** Databases that programs join, each with its default settings. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import type { Stores } from "../../../../runtime/api/participants.js";
import { mysql, pglite, postgres, sqlite } from "../../../../runtime/client.js";
import { gateSample, sample } from "../../../sample.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_PGLITE, newPglite } from "../../../servers/pglite-folder.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";

/** `stores` makes those of one more program. */
type Started = { stores(): Stores; end(): Promise<void> };
export type Database = { start(): Promise<Started>; skip: string | false };

export const PLAIN_POSTGRES: Database = {
  skip: NO_POSTGRES,
  async start() {
    const server = await PostgresServer.start({ max_prepared_transactions: 0 });
    const pools: Pool[] = [];
    return {
      stores() {
        const pool = new Pool(server.options);
        pools.push(pool);
        return { orders: postgres(pool) };
      },
      async end() {
        for (const pool of pools) await pool.end();
        await server.stop();
      },
    };
  },
};

const MARIADB: Database = {
  skip: NO_MARIADB,
  async start() {
    // This is the default from MariaDB 11.6.2 on.
    const server = await MariadbServer.start({ innodb_snapshot_isolation: "ON" });
    const pools: { end(): Promise<void> }[] = [];
    return {
      stores() {
        const pool = createPool(server.options);
        pools.push(pool);
        return { orders: mysql(pool) };
      },
      async end() {
        for (const pool of pools) await pool.end();
        await server.stop();
      },
    };
  },
};

const SQLITE: Database = {
  skip: NO_SQLITE,
  async start() {
    const folder = mkdtempSync(join(tmpdir(), "ayes-shop-"));
    return {
      stores: () => ({ orders: sqlite(() => openSqlite(join(folder, "shop.db"))) }),
      end: async () => rmSync(folder, { recursive: true }),
    };
  },
};

/** Both programs are in this process, as its users are. */
const PGLITE: Database = {
  skip: NO_PGLITE,
  async start() {
    const db = await newPglite();
    return { stores: () => ({ orders: pglite(db) }), end: () => db.close() };
  },
};

export const DATABASES = { PostgreSQL: PLAIN_POSTGRES, MariaDB: MARIADB, SQLite: SQLITE, PGlite: PGLITE };

/** For an expensive test: a server and an embedded database. Two consecutive seeds reach all databases. */
export const SAMPLED_DATABASES = Object.fromEntries(sample(Object.entries(DATABASES)));

/** In the gate, the two databases that `SAMPLED_DATABASES` leaves out. In any other run, all databases. */
export const GATE_DATABASES = Object.fromEntries(gateSample(Object.entries(DATABASES), { first: 1 }));
