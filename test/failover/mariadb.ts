/** MariaDB behind an address, with a semi-synchronous, read-only replica. */

import { createConnection, createPool, type Pool } from "mysql2/promise";
import { until } from "../../cli/terminal/polling.js";
import { mysql } from "../../runtime/client.js";
import { BreakpointProxy } from "../servers/breakpoint-proxy.js";
import { MariadbServer } from "../servers/mariadb-server.js";
import type { Replicated } from "./replicated.js";

const POOL_SIZE = 24;
const PRIMARY = {
  server_id: 1,
  log_bin: "binlog",
  binlog_format: "row",
  rpl_semi_sync_master_enabled: 1,
  // With the default, AFTER_COMMIT, other sessions see a commit before the replica has received it.
  rpl_semi_sync_master_wait_point: "AFTER_SYNC",
  // After this time the primary would continue without the replica.
  rpl_semi_sync_master_timeout: 3_600_000,
};
const REPLICA = { server_id: 2, relay_log: "relay", read_only: 1, rpl_semi_sync_slave_enabled: 1 };

type Servers = { primary: MariadbServer; replica: MariadbServer };

export class ReplicatedMariadb implements Replicated {
  readonly statements = { prepare: /xa prepare/, commitPrepared: /xa commit (?!.*one phase)/ };
  readonly address: BreakpointProxy;
  /** Replication needs TCP, and the servers listen only on their Unix sockets. */
  readonly #replicationAddress: BreakpointProxy;
  readonly #servers: Servers;
  readonly #pools: Pool[] = [];
  #current: MariadbServer;

  private constructor(servers: Servers, address: BreakpointProxy, replicationAddress: BreakpointProxy) {
    this.#servers = servers;
    this.#current = servers.primary;
    this.address = address;
    this.#replicationAddress = replicationAddress;
  }

  static async start(): Promise<ReplicatedMariadb> {
    const [primary, replica] = [await MariadbServer.start(PRIMARY), await MariadbServer.start(REPLICA)];
    const { socketPath } = primary.options;
    const [address, replication] = [await BreakpointProxy.to(socketPath), await BreakpointProxy.to(socketPath)];
    const { host, port } = replication.options;
    // The replica starts at the current position, because the installer has written to both servers.
    const [{ File: file, Position: position } = {}] = await queryOn(primary, "show master status");
    const source = `master_host = '${host}', master_port = ${port}, master_user = 'root'`;
    await queryOn(replica, `change master to ${source}, master_log_file = '${file}', master_log_pos = ${position}`);
    await queryOn(replica, "start slave");
    await until("the replica is semi-synchronous", async () => {
      const [clients] = await queryOn(primary, "show status like 'Rpl_semi_sync_master_clients'");
      return clients?.Value === "1";
    });
    // `read_only` does not apply to root, so the application has its own user.
    await queryOn(primary, "grant all on test.* to shop@localhost identified by 'shop'");
    return new ReplicatedMariadb({ primary, replica }, address, replication);
  }

  store(role: "prepares" | "decides"): ReturnType<Replicated["store"]> {
    const login = { user: "shop", password: "shop", database: "test" };
    const pool = createPool({ ...this.address.options, ...login, connectionLimit: POOL_SIZE });
    this.#pools.push(pool);
    return mysql(pool, { decides: (role === "decides") as false });
  }

  query(text: string): Promise<Record<string, unknown>[]> {
    return queryOn(this.#current, text);
  }

  preparedTransactions(): Promise<unknown[]> {
    return this.query("xa recover");
  }

  /** From now until its promotion, the replica receives and acknowledges transactions, but does not apply them. */
  async stopApplying(): Promise<void> {
    await this.#untilApplied();
    await queryOn(this.#servers.replica, "stop slave sql_thread");
  }

  killPrimary(): Promise<void> {
    return this.#servers.primary.killAll();
  }

  moveAddress(): void {
    this.address.target = this.#servers.replica.options.socketPath;
  }

  async promote(): Promise<void> {
    const { replica } = this.#servers;
    await queryOn(replica, "start slave sql_thread");
    await this.#untilApplied();
    for (const text of ["stop slave", "reset slave all", "set global read_only = 0"]) await queryOn(replica, text);
    this.#current = replica;
  }

  async stop(): Promise<void> {
    for (const address of [this.address, this.#replicationAddress]) address.close();
    // A pool rejects here if one of its connections was lost.
    await Promise.allSettled(this.#pools.map((pool) => pool.end()));
    await Promise.all(Object.values(this.#servers).map((server) => server.stop()));
  }

  #untilApplied(): Promise<void> {
    return until("the replica has applied its relay log", async () => {
      const [status = {}] = await queryOn(this.#servers.replica, "show slave status");
      if (status.Last_SQL_Error) throw new Error(`Replication has stopped: ${status.Last_SQL_Error}`);
      return status.Exec_Master_Log_Pos === status.Read_Master_Log_Pos;
    });
  }
}

async function queryOn(server: MariadbServer, text: string): Promise<Record<string, unknown>[]> {
  const connection = await createConnection(server.options);
  const [rows] = await connection.query(text).finally(() => connection.end());
  return rows as Record<string, unknown>[];
}
