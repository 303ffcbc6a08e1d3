/** MySQL or MariaDB as the backend of a run. Neither lets an auto-increment counter fall behind its table. */

import { createConnection } from "mysql2/promise";
import { FaultProxy } from "../../servers/fault-proxy.js";
import { MariadbServer } from "../../servers/mariadb-server.js";
import { MysqlServer } from "../../servers/mysql-server.js";
import type { Address } from "../application/application.js";
import { type Backend, CREATE_WITNESSES, countsIn, type Heal, namesIn, type Row, SELECT_WITNESSES } from "./backend.js";

const HOUR_MS = 3_600_000;
const KINDS = {
  mysql: {
    library: "mysql2",
    standby: "rpl_semi_sync_source_enabled",
    start: () => MysqlServer.start({ plugin_load_add: "semisync_source.so", rpl_semi_sync_source_timeout: HOUR_MS }),
  },
  mariadb: {
    library: "mariadb",
    standby: "rpl_semi_sync_master_enabled",
    start: () => MariadbServer.start({ log_bin: "binlog", server_id: 1, rpl_semi_sync_master_timeout: HOUR_MS }),
  },
} as const;

type Kind = keyof typeof KINDS;

export class MysqlBackend implements Backend {
  readonly proxy: FaultProxy;
  readonly #server: MysqlServer | MariadbServer;
  readonly #kind: Kind;
  #database = "test";

  private constructor(server: MysqlServer | MariadbServer, proxy: FaultProxy, kind: Kind) {
    this.proxy = proxy;
    this.#server = server;
    this.#kind = kind;
  }

  static async start(kind: Kind): Promise<MysqlBackend> {
    const server = await KINDS[kind].start();
    const backend = new MysqlBackend(server, await FaultProxy.to(server.options.socketPath), kind);
    await backend.#query(CREATE_WITNESSES);
    return backend;
  }

  async addressFor(user: string): Promise<Address> {
    await this.#query(`create user ${user}@localhost`);
    await this.#query(`grant all on *.* to ${user}@localhost`);
    const pooled = { ...this.proxy.options, user, database: this.#database };
    return { databases: { main: { library: KINDS[this.#kind].library, pooled, direct: this.#options } } };
  }

  async witnesses(): Promise<Record<string, string[]>> {
    return { main: namesIn(await this.#query(SELECT_WITNESSES)) };
  }

  async sessions(): Promise<Record<string, number>> {
    const from = "from information_schema.processlist where user like 'process%' group by user";
    return countsIn(await this.#query(`select user as name, count(*) as count ${from}`));
  }

  async prepared(): Promise<number> {
    return (await this.#query("xa recover")).length;
  }

  async crash(): Promise<Heal> {
    await this.#server.kill();
    return () => this.#server.restart();
  }

  async lockTable(): Promise<Heal> {
    const connection = await createConnection(this.#options);
    connection.on("error", () => undefined);
    connection.query("lock tables ayes_jobs write").catch(() => undefined);
    return () => this.#query(`kill ${connection.threadId}`);
  }

  async requireStandby(): Promise<Heal> {
    const { standby } = KINDS[this.#kind];
    await this.#query(`set global ${standby} = 1`);
    return () => this.#query(`set global ${standby} = 0`);
  }

  async relocate(): Promise<{ from: string[]; to: string[] }> {
    const place = (): string[] => [
      `mysql://root@localhost/${this.#database}?socketPath=${this.#server.options.socketPath}`,
    ];
    const from = place();
    const database = `moved${Date.now()}`;
    await this.#query(`create database ${database}`);
    this.#database = database;
    await this.#query(CREATE_WITNESSES);
    return { from, to: place() };
  }

  async stop(): Promise<void> {
    this.proxy.close();
    await this.#server.stop();
  }

  get #options(): object {
    return { ...this.#server.options, database: this.#database };
  }

  async #query(text: string): Promise<Row[]> {
    const connection = await createConnection(this.#options);
    connection.on("error", () => undefined);
    const [rows] = await connection.query(text).finally(() => connection.end());
    return rows as Row[];
  }
}
