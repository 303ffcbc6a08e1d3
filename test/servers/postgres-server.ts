/** A PostgreSQL server of its own for a test, if this computer has the package. */

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { skipUnlessChosen, skipWithoutServer } from "../requirements.js";
import { ServerProcess, SQL_FOLDER } from "./server-process.js";

const PACKAGES = "/usr/lib/postgresql";

/** With `mmap`, dynamic shared memory is in the data folder. A killed server would leave a megabyte in `/dev/shm`. */
const DEFAULTS = { fsync: "off", max_prepared_transactions: 100, dynamic_shared_memory_type: "mmap" };

/**
 * A killed server leaves its System V segment, whose id is in the seventh line of `postmaster.pid`. Linux allows 4,096 segments,
 * and no PostgreSQL starts once they are used up.
 */
const REMOVE_SEGMENT = `ipcrm -m "$(awk 'NR == 7 { print $2 }' "$1/data/postmaster.pid")"`;

/** The folders with the programs of Debian's packages, the newest version first. */
const INSTALLED = (existsSync(PACKAGES) ? readdirSync(PACKAGES) : [])
  .sort((one, other) => Number(other) - Number(one))
  .map((version) => join(PACKAGES, version, "bin"));
const CANDIDATES = process.env.POSTGRES_BIN ? [process.env.POSTGRES_BIN] : INSTALLED;
const programs = CANDIDATES.find((folder) => existsSync(join(folder, "initdb")));

/** For the tests of a file that needs a server: `t.test(name, { skip: NO_POSTGRES }, ...)`. */
export const NO_POSTGRES = skipUnlessChosen("postgres") || skipWithoutServer("PostgreSQL", programs !== undefined);

export class PostgresServer extends ServerProcess {
  private constructor() {
    super("pg", "postgres", SQL_FOLDER);
  }

  /**
   * Starts one with an empty database. It does not flush, unless its settings say so: no test cuts the power. `diskMb` gives it a
   * disk of its own, which needs root.
   */
  static async start(
    settings: Readonly<Record<string, string | number>> = {},
    diskMb?: number,
  ): Promise<PostgresServer> {
    const server = new PostgresServer();
    if (diskMb !== undefined) server.limitDisk(diskMb);
    const data = join(server.folder, "data");
    const how = ["-U", "ayes", "-A", "trust", "-E", "UTF8", "--locale=C", "-N"];
    await server.initialize(join(programs ?? "", "initdb"), ["-D", data, ...how]);
    await server.#run(settings, /database system is ready to accept connections/);
    return server;
  }

  /** Starts a streaming standby from a base backup of the primary. */
  static async startStandbyOf(primary: PostgresServer): Promise<PostgresServer> {
    const server = new PostgresServer();
    const source = ["--host", primary.folder, "--username", primary.options.user];
    const how = ["--write-recovery-conf", "--no-sync", "--no-manifest", "--checkpoint=fast"];
    server.prepare(join(programs ?? "", "pg_basebackup"), [...source, "--pgdata", "data", ...how]);
    await server.#run({}, /database system is ready to accept read.only connections/);
    return server;
  }

  async #run(settings: Readonly<Record<string, string | number>>, ready: RegExp): Promise<void> {
    const data = join(this.folder, "data");
    const set = Object.entries({ ...DEFAULTS, ...settings });
    await this.startWith({
      program: join(programs ?? "", "postgres"),
      words: ["-D", data, "-h", "", "-k", this.folder, ...set.flatMap(([name, value]) => ["-c", `${name}=${value}`])],
      ready,
      stillThere: /lock file|pre-existing shared memory/,
      release: REMOVE_SEGMENT,
    });
  }

  get socketPath(): string {
    return join(this.folder, ".s.PGSQL.5432");
  }

  /** Options for a pool or a client of `pg`. */
  get options(): { host: string; user: string; database: string } {
    return { host: this.folder, user: "ayes", database: "postgres" };
  }
}
