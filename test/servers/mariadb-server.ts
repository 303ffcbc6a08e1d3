/** A MariaDB server of its own for a test, if this computer has the package. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { skipUnlessChosen, skipWithoutServer } from "../requirements.js";
import { ServerProcess, SQL_FOLDER } from "./server-process.js";

const SERVER = "/usr/sbin/mariadbd";
const INSTALLER = "/usr/bin/mariadb-install-db";

/** For the tests of a file that needs a server: `t.test(name, { skip: NO_MARIADB }, ...)`. */
export const NO_MARIADB =
  skipUnlessChosen("mariadb") || skipWithoutServer("MariaDB", existsSync(SERVER) && existsSync(INSTALLER));

type Settings = Readonly<Record<string, string | number>>;

/** Small files that are not flushed: each test starts a server of its own, and cuts no power. */
const SMALL: Settings = {
  debug_no_sync: 1,
  innodb_undo_tablespaces: 0,
  innodb_log_file_size: "4M",
  innodb_data_file_path: "ibdata1:8M:autoextend",
  innodb_buffer_pool_size: "16M",
  innodb_temp_data_file_path: "ibtmp1:4M:autoextend",
};

export class MariadbServer extends ServerProcess {
  private constructor() {
    super("maria", "mysql", SQL_FOLDER);
  }

  /**
   * Starts one with an empty database `test`. `diskMb` gives it a disk of its own, which needs root. `tmpdir` keeps its temporary
   * tables off that disk.
   */
  static async start(settings: Settings = {}, diskMb?: number, tmpdir?: string): Promise<MariadbServer> {
    const server = new MariadbServer();
    if (diskMb !== undefined) server.limitDisk(diskMb);
    const set = Object.entries({ ...SMALL, ...settings }).map(([name, value]) => `--${name}=${value}`);
    // A server that starts deletes temporary files of others.
    const words = ["--no-defaults", `--datadir=${join(server.folder, "data")}`, `--tmpdir=${server.folder}`, ...set];
    await server.initialize(INSTALLER, [...words, "--auth-root-authentication-method=normal"]);
    await server.startWith({
      program: SERVER,
      words: [
        ...words,
        `--socket=${server.options.socketPath}`,
        "--skip-networking",
        `--tmpdir=${tmpdir ?? server.folder}`,
      ],
      ready: /ready for connections/,
      stillThere: /Unable to lock|another mariadbd|Resource temporarily unavailable/,
    });
    return server;
  }

  /** Options for pools of mysql2 and mariadb. */
  get options(): { socketPath: string; user: string; database: string } {
    return { socketPath: join(this.folder, "socket"), user: "root", database: "test" };
  }
}
