/** PostgreSQL as the backend of a run. */

import { Client, Pool } from "pg";
import { FaultProxy } from "../../servers/fault-proxy.js";
import { PostgresServer } from "../../servers/postgres-server.js";
import type { Address } from "../application/application.js";
import { type DatabaseAddress, type LibraryName, SCHEMA } from "../application/libraries.js";
import { type Backend, CREATE_WITNESSES, countsIn, type Heal, namesIn, type Row, SELECT_WITNESSES } from "./backend.js";

export class PostgresBackend implements Backend {
  readonly proxy: FaultProxy;
  readonly #server: PostgresServer;
  readonly #admin: Pool;
  readonly #library: LibraryName;
  readonly #decider: string | undefined;
  readonly #names: string[];
  #generation = 0;

  private constructor(server: PostgresServer, proxy: FaultProxy, library: LibraryName, decider: string | undefined) {
    this.proxy = proxy;
    this.#server = server;
    this.#admin = new Pool(server.options).on("error", () => undefined);
    this.#library = library;
    this.#decider = decider;
    this.#names = decider ? ["main", "other"] : ["main"];
  }

  /** The jobs are in the database `main`. With `decider`, there is a second database, and the named one is the deciding database. */
  static async start(library: LibraryName, decider?: "main" | "other"): Promise<PostgresBackend> {
    const server = await PostgresServer.start({ max_connections: 300 });
    const backend = new PostgresBackend(server, await FaultProxy.to(server.socketPath), library, decider);
    await backend.#create();
    return backend;
  }

  async addressFor(application_name: string): Promise<Address> {
    const addressOf = (name: string): DatabaseAddress => {
      const direct = this.#optionsOf(name);
      const pooled = { ...direct, ...this.proxy.options, application_name };
      return { library: this.#library, direct, pooled, decides: name === this.#decider };
    };
    return { databases: Object.fromEntries(this.#names.map((name) => [name, addressOf(name)])) };
  }

  async witnesses(): Promise<Record<string, string[]>> {
    const found: Record<string, string[]> = {};
    for (const name of this.#names) found[name] = namesIn(await this.#query(name, SELECT_WITNESSES));
    return found;
  }

  async sessions(): Promise<Record<string, number>> {
    const { rows } = await this.#admin.query(`select application_name || ' in ' || datname as name, count(*)
      from pg_stat_activity where application_name like 'process%' and backend_type = 'client backend' group by 1`);
    return countsIn(rows);
  }

  async prepared(): Promise<number> {
    return (await this.#admin.query("select from pg_prepared_xacts")).rows.length;
  }

  async crash(): Promise<Heal> {
    await this.#server.killAll();
    return () => this.#server.restart();
  }

  /** The request for the lock already blocks later statements, so the fault does not wait until the lock is granted. */
  async lockTable(): Promise<Heal> {
    const client = await this.#connect("main");
    const { rows } = await client.query("select pg_backend_pid() as pid");
    client.query(`begin; lock table ${SCHEMA}.ayes_jobs`).catch(() => undefined);
    return () => this.#admin.query("select pg_terminate_backend($1, 60000)", [rows[0].pid]);
  }

  async requireStandby(): Promise<Heal> {
    const setStandby = async (name: string): Promise<void> => {
      await this.#admin.query(`alter system set synchronous_standby_names = '${name}'`);
      await this.#admin.query("select pg_reload_conf()");
    };
    await setStandby("absent");
    return () => setStandby("");
  }

  async setSequencesBack(): Promise<void> {
    await this.#query("main", "select setval(oid, 1, false) from pg_class where relkind = 'S'");
  }

  async relocate(): Promise<{ from: string[]; to: string[] }> {
    const place = (): string[] => [
      `postgres://ayes@localhost/main${this.#generation}?host=${this.#server.folder}`,
      "--schema",
      SCHEMA,
    ];
    const from = place();
    await this.#create();
    return { from, to: place() };
  }

  async stop(): Promise<void> {
    this.proxy.close();
    await this.#admin.end();
    await this.#server.killAll();
    await this.#server.stop();
  }

  async #create(): Promise<void> {
    this.#generation += 1;
    for (const name of this.#names) {
      await this.#admin.query(`create database ${name}${this.#generation}`);
      await this.#query(name, CREATE_WITNESSES);
    }
  }

  #optionsOf(name: string): object {
    return { ...this.#server.options, database: name + this.#generation };
  }

  async #connect(name: string): Promise<Client> {
    const client = new Client(this.#optionsOf(name)).on("error", () => undefined);
    await client.connect();
    return client;
  }

  async #query(name: string, text: string): Promise<Row[]> {
    const client = await this.#connect(name);
    return (await client.query(text).finally(() => client.end())).rows;
  }
}
