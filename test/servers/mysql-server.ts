/** A server of Oracle's MySQL for one test. Debian has no package of it, so .ci/run installs conda-forge's `mysql-server`. */

import { spawnSync } from "node:child_process";
import { existsSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { basename, delimiter, join } from "node:path";
import { skipUnlessChosen, skipWithoutServer } from "../requirements.js";
import { ServerProcess, SQL_FOLDER } from "./server-process.js";

const INSTALLED_BY_CI = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "ayes", "mysql", "bin");
const FOLDERS = [...(process.env.PATH ?? "").split(delimiter).filter(Boolean), INSTALLED_BY_CI];
const CANDIDATES = process.env.MYSQLD ? [process.env.MYSQLD] : FOLDERS.map((folder) => join(folder, "mysqld"));

/** MariaDB also installs a program with the name `mysqld`. */
const program = CANDIDATES.filter(existsSync).find((path) => {
  if (basename(realpathSync(path)) === "mariadbd") return false;
  const { status, stdout } = spawnSync(path, ["--version"], { encoding: "utf8" });
  return status === 0 && !stdout.includes("MariaDB");
});

/** For the tests of a file that needs a server: `t.test(name, { skip: NO_MYSQL }, ...)`. */
export const NO_MYSQL = skipUnlessChosen("mysql") || skipWithoutServer("MySQL", program !== undefined);

type Settings = Readonly<Record<string, string | number>>;

/** The files are small and are not flushed, because each test starts its own server and no test cuts the power. */
const SMALL: Settings = {
  innodb_flush_method: "nosync",
  innodb_doublewrite: "off",
  innodb_redo_log_capacity: "8M",
  innodb_buffer_pool_size: "32M",
  performance_schema: "off",
  sync_binlog: 0,
};

export class MysqlServer extends ServerProcess {
  private constructor() {
    super("mysql", undefined, SQL_FOLDER);
  }

  /** Starts a server with an empty database `test`. */
  static async start(settings: Settings = {}): Promise<MysqlServer> {
    if (program === undefined) throw new Error("MySQL is not installed. Set MYSQLD to the path of its mysqld.");
    const server = new MysqlServer();
    const { folder } = server;
    // The installation may be in the home folder of root, which another user cannot read.
    const user = process.getuid?.() === 0 ? ["--user=root"] : [];
    const flags = (values: Settings) => Object.entries(values).map(([name, value]) => `--${name}=${value}`);
    const words = [
      "--no-defaults",
      `--datadir=${join(folder, "data")}`,
      `--tmpdir=${folder}`,
      ...user,
      ...flags(SMALL),
    ];
    const script = join(folder, "create.sql");
    writeFileSync(script, "create database test;\n");
    await server.initialize(program, [...words, "--initialize-insecure", `--init-file=${script}`]);
    // Without this file, the server generates a UUID of its own.
    rmSync(join(folder, "data", "auto.cnf"));
    await server.startWith({
      program,
      words: [
        ...words,
        ...flags(settings),
        `--socket=${server.options.socketPath}`,
        "--skip-networking",
        "--mysqlx=off",
      ],
      ready: /ready for connections/,
      stillThere: /Unable to lock|Another process with pid/,
    });
    return server;
  }

  /** Options for pools of mysql2 and mariadb. */
  get options(): { socketPath: string; user: string; database: string } {
    return { socketPath: join(this.folder, "socket"), user: "root", database: "test" };
  }
}
