/** A PgBouncer in front of a PostgreSQL server of a test, if this computer has the package. */

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { skipUnlessChosen, skipWithoutServer } from "../requirements.js";
import type { PostgresServer } from "./postgres-server.js";
import { ServerProcess } from "./server-process.js";

const PROGRAM = "/usr/sbin/pgbouncer";

export const NO_PGBOUNCER = skipUnlessChosen("postgres") || skipWithoutServer("PgBouncer", existsSync(PROGRAM));

export class PgBouncerServer extends ServerProcess {
  private constructor() {
    super("pgbouncer", "postgres");
  }

  /**
   * In `session` mode a client has a connection for as long as it lives, in `transaction` mode for each transaction. The
   * default size has room for two default pools and their reserved connections.
   */
  static async start(server: PostgresServer, mode: "session" | "transaction", size = 22): Promise<PgBouncerServer> {
    const pooler = new PgBouncerServer();
    const { host, user } = server.options;
    writeFileSync(join(pooler.folder, "users"), `"${user}" ""\n`);
    const settings = {
      listen_addr: "",
      unix_socket_dir: pooler.folder,
      auth_type: "trust",
      auth_file: join(pooler.folder, "users"),
      pool_mode: mode,
      default_pool_size: size,
    };
    const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}`);
    const file = join(pooler.folder, "settings.ini");
    writeFileSync(file, ["[databases]", `* = host=${host}`, "[pgbouncer]", ...lines, ""].join("\n"));
    await pooler.startWith({ program: PROGRAM, words: [file], ready: /process up/, stillThere: /already running/ });
    return pooler;
  }

  /** Options for a pool or a client of `pg`. */
  get options(): { host: string; port: number; user: string; database: string } {
    return { host: this.folder, port: 6432, user: "ayes", database: "postgres" };
  }
}
