/** PostgreSQL behind an address, alone or with a synchronous streaming standby. */

import { Client, Pool, type PoolConfig } from "pg";
import { until } from "../../cli/terminal/polling.js";
import { postgres } from "../../runtime/client.js";
import { BreakpointProxy } from "../servers/breakpoint-proxy.js";
import { PostgresServer } from "../servers/postgres-server.js";
import type { Database, Replicated } from "./replicated.js";

/** A pool has room for every transaction that a test holds at a breakpoint, and for recovery. */
const POOL_SIZE = 24;
/** The timeouts of a cautious application. They are shorter than those that Ayes derives from the deadline of an order. */
const TIMEOUTS: PoolConfig = {
  statement_timeout: 20_000,
  lock_timeout: 8000,
  idle_in_transaction_session_timeout: 40_000,
};

export class SinglePostgres implements Database {
  readonly statements = { prepare: /prepare transaction/, commitPrepared: /commit prepared/ };
  readonly address: BreakpointProxy;
  /** Applies to the pools that are created afterwards. */
  poolOptions: PoolConfig = TIMEOUTS;
  protected primary: PostgresServer;
  readonly #pools: Pool[] = [];

  protected constructor(primary: PostgresServer, address: BreakpointProxy) {
    this.primary = primary;
    this.address = address;
  }

  static async start(): Promise<SinglePostgres> {
    const server = await PostgresServer.start();
    return new SinglePostgres(server, await BreakpointProxy.to(server.socketPath));
  }

  /** Options for a pool that connects through the address. */
  get options(): PostgresServer["options"] & { port: number } {
    return { ...this.primary.options, ...this.address.options };
  }

  store(role: "prepares" | "decides"): ReturnType<Database["store"]> {
    // `pg` reports here each idle connection that the failover has closed.
    const pool = new Pool({ ...this.options, ...this.poolOptions, max: POOL_SIZE }).on("error", () => undefined);
    this.#pools.push(pool);
    return postgres(pool, { decides: (role === "decides") as false });
  }

  async query(text: string): Promise<Record<string, unknown>[]> {
    const client = new Client(this.primary.options);
    await client.connect();
    return (await client.query(text).finally(() => client.end())).rows;
  }

  preparedTransactions(): Promise<unknown[]> {
    return this.query("select gid from pg_prepared_xacts");
  }

  async stop(): Promise<void> {
    this.address.close();
    await Promise.all(this.#pools.map((pool) => pool.end()));
    await this.primary.stop();
  }
}

export class ReplicatedPostgres extends SinglePostgres implements Replicated {
  readonly #original: PostgresServer;
  readonly #standby: PostgresServer;

  private constructor(primary: PostgresServer, standby: PostgresServer, address: BreakpointProxy) {
    super(primary, address);
    this.#original = primary;
    this.#standby = standby;
  }

  static override async start(): Promise<ReplicatedPostgres> {
    const primary = await PostgresServer.start({ synchronous_standby_names: "*" });
    const standby = await PostgresServer.startStandbyOf(primary);
    const database = new ReplicatedPostgres(primary, standby, await BreakpointProxy.to(primary.socketPath));
    const synchronous = "select 1 from pg_stat_replication where sync_state = 'sync'";
    await until("the standby is synchronous", async () => (await database.query(synchronous)).length > 0);
    return database;
  }

  killPrimary(): Promise<void> {
    return this.#original.killAll();
  }

  /** The standby receives nothing more, and commits wait for it. */
  killStandby(): Promise<void> {
    return this.#standby.killAll();
  }

  restartStandby(): Promise<void> {
    return this.#standby.restart();
  }

  moveAddress(): void {
    this.address.target = this.#standby.socketPath;
  }

  async promote(): Promise<void> {
    this.primary = this.#standby;
    const [{ promoted } = {}] = await this.query("select pg_promote() as promoted");
    if (promoted !== true) throw new Error("The standby was not promoted within a minute.");
  }

  override async stop(): Promise<void> {
    await super.stop();
    await Promise.all([this.#original.stop(), this.#standby.stop()]);
  }
}
