/**
 * Two databases that commit together, of which one fails at a chosen step of the conversation with it. Both flush, and MariaDB has a
 * binary log, as on servers that matter.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { createPool, type Pool as MariadbPool } from "mysql2/promise";
import { Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { mysql, postgres, type ReturningStore } from "../../../../runtime/client.js";
import { defaultDeadlines } from "../../../fixture.js";
import { type Breakpoint, BreakpointProxy, MOMENTS, type Moment } from "../../../servers/breakpoint-proxy.js";
import { MariadbServer } from "../../../servers/mariadb-server.js";
import { PostgresServer } from "../../../servers/postgres-server.js";
import { CAN_FAIL_FLUSHES, CAN_FILL_DISKS, failFlushes, fillDisk } from "../../../servers/server-faults.js";

export const KINDS = ["postgres", "mariadb"] as const;
export type Kind = (typeof KINDS)[number];
export type Role = "promises" | "decides";

/** What the program says in a step, and at which statement its connection is cut before, so that the step is reached. */
type Step = { text: RegExp; cut?: [text: RegExp, moment: Moment, times?: number] };

const STEPS: Readonly<Record<Kind, Readonly<Record<Role, Readonly<Record<string, Step>>>>>> = {
  postgres: {
    promises: {
      begin: { text: /begin(; s|\0)/ },
      work: { text: /insert into sold/ },
      promise: { text: /prepare transaction/ },
      commit: { text: /commit prepared/ },
      "undo a promise": { text: /rollback prepared/, cut: [/prepare transaction/, "after"] },
      "commit by recovery": { text: /commit prepared/, cut: [/commit prepared/, "before", 2] },
    },
    decides: {
      begin: { text: /begin(; s|\0)/ },
      work: { text: /insert into sold/ },
      decision: { text: /insert into \S+ select|_ayes_decisions/ },
      commit: { text: /\bcommit\0/ },
      question: { text: /select said\b/, cut: [/\bcommit\0/, "after"] },
    },
  },
  mariadb: {
    promises: {
      begin: { text: /xa start/ },
      work: { text: /insert into sold/ },
      promise: { text: /xa prepare/ },
      commit: { text: /xa commit/ },
      "undo a promise": { text: /xa rollback/, cut: [/xa prepare/, "after"] },
      "commit by recovery": { text: /xa commit/, cut: [/xa commit/, "before", 2] },
    },
    decides: {
      begin: { text: /start transaction/ },
      work: { text: /insert into sold/ },
      commit: { text: /release savepoint/ },
      question: { text: /select said from/, cut: [/release savepoint/, "after"] },
    },
  },
};

type Fault = "cut" | "killed" | "silent" | "disk full" | "flush fails";
export type Case = { step: string; fault: Fault; moment: Moment };

/** All cases for a database in this role, as far as this computer can have them. */
export function casesOf(kind: Kind, role: Role): Case[] {
  return Object.keys(STEPS[kind][role]).flatMap((step): Case[] => [
    ...MOMENTS.flatMap((moment): Case[] => [
      { step, fault: "cut", moment },
      { step, fault: "killed", moment },
      ...(moment === "before" ? [] : [{ step, fault: "silent", moment } as const]),
    ]),
    ...(CAN_FILL_DISKS ? [{ step, fault: "disk full", moment: "before" } as const] : []),
    ...(CAN_FAIL_FLUSHES ? [{ step, fault: "flush fails", moment: "before" } as const] : []),
  ]);
}

const TABLES = ["create table sold (id int primary key)", "create table shelf (n int)", "insert into shelf values (0)"];
const DISK_MB = 200;
const DEADLINE_MS = 3000;
/** How long a disk is broken. */
const BROKEN_MS = 1500;

/** How long the program may take to answer, whatever happens. */
const ANSWER_MS = 30_000;

type Outcome = "committed" | "aborted" | "unknown" | "no answer";
type Asked = { query(text: string): Promise<unknown> };

export class FailingServer {
  readonly #servers: { postgres: PostgresServer; mariadb: MariadbServer };
  readonly #proxy: BreakpointProxy;
  readonly #failing: Kind;
  readonly #role: Role;
  readonly #pools: { postgres: Pool; mariadb: MariadbPool };
  /** Of a person who looks from outside. */
  readonly #outside: { postgres: Pool; mariadb: MariadbPool };
  #shop: ReturningStore<Record<Kind, never>> | undefined;
  /** What the log has said of weaknesses. */
  readonly warnings = new Set<string>();
  #sold = 0;
  #relief: Promise<unknown> = Promise.resolve();

  private constructor(servers: FailingServer["servers"], proxy: BreakpointProxy, failing: Kind, role: Role) {
    this.#servers = servers;
    this.#proxy = proxy;
    this.#failing = failing;
    this.#role = role;
    const far = proxy.options;
    const { postgres, mariadb } = servers;
    const { socketPath, ...named } = mariadb.options;
    this.#pools = {
      postgres: new Pool({ ...postgres.options, ...(failing === "postgres" && far) }),
      mariadb: createPool(failing === "mariadb" ? { ...named, ...far } : mariadb.options),
    };
    this.#outside = { postgres: new Pool(postgres.options), mariadb: createPool(mariadb.options) };
    for (const pool of [this.#pools.postgres, this.#outside.postgres]) pool.on("error", () => undefined);
  }

  static async start(failing: Kind, role: Role): Promise<FailingServer> {
    const [ofPostgres, ofMariadb] = KINDS.map((kind) => (CAN_FILL_DISKS && kind === failing ? DISK_MB : undefined));
    const servers = {
      postgres: await PostgresServer.start({ fsync: "on", wal_recycle: "off" }, ofPostgres),
      mariadb: await MariadbServer.start(
        { debug_no_sync: 0, log_bin: "binlog", sync_binlog: 1, server_id: 1 },
        ofMariadb,
      ),
    };
    const sockets = { postgres: servers.postgres.socketPath, mariadb: servers.mariadb.options.socketPath };
    const scene = new FailingServer(servers, await BreakpointProxy.to(sockets[failing]), failing, role);
    for (const kind of KINDS) for (const text of TABLES) await scene.#ask(kind, text);
    await scene.open();
    return scene;
  }

  get servers(): { postgres: PostgresServer; mariadb: MariadbServer } {
    return this.#servers;
  }

  /** Opens the group as a new program does. */
  async open(): Promise<void> {
    await this.#shop?.close();
    const decider = KINDS.find((kind) => (kind === this.#failing) === (this.#role === "decides"));
    const stores = {
      postgres: postgres(this.#pools.postgres, { decides: (decider === "postgres") as true }),
      mariadb: mysql(this.#pools.mariadb, { decides: (decider === "mariadb") as true }),
    };
    this.#shop = (await defaultDeadlines.join(stores, {
      log: ({ says }) => this.warnings.add(says),
    })) as unknown as ReturningStore<Record<Kind, never>>;
  }

  /** Sells something while the server fails. Resolves with what is wrong afterwards; with nothing if all is well. */
  async sell({ step, fault, moment }: Case): Promise<string> {
    const { text, cut: [cutAt, cutMoment, times = 1] = [] } = STEPS[this.#failing][this.#role][step] as Step;
    const cuts = cutAt && cutMoment ? new Array<Breakpoint>(times).fill(this.#breakpoint(cutAt, cutMoment, "cut")) : [];
    this.#proxy.sequence = [...cuts, this.#breakpoint(text, moment, fault)];
    const outcome = await this.#sell();
    if (step.endsWith("recovery")) await until("recovery has come so far", () => this.#proxy.sequence.length === 0);
    await this.#relief;
    return this.#proxy.sequence.length > 0 ? "the step was not reached" : this.#compare(outcome);
  }

  #breakpoint(statement: RegExp, moment: Moment, fault: Fault): Breakpoint {
    return { statement, moment, action: this.#faults[fault] };
  }

  /** Sells something, and kills both servers as soon as that is acknowledged. */
  async sellAndKill(): Promise<string> {
    const outcome = await this.#sell();
    await Promise.all(KINDS.map((kind) => this.#servers[kind].restart()));
    return outcome === "committed" ? this.#compare(outcome) : outcome;
  }

  async close(): Promise<void> {
    await this.#shop?.close();
    this.#proxy.close();
    for (const kind of KINDS) {
      // A pool of mysql2 rejects if a fault has left it a dead connection.
      await Promise.allSettled([this.#pools[kind].end(), this.#outside[kind].end()]);
      await this.#servers[kind].stop();
    }
  }

  async #sell(): Promise<Outcome> {
    const id = ++this.#sold;
    const selling = this.#shop?.transaction(
      async (t) => {
        for (const kind of KINDS) {
          const client: Asked = await t.join(kind);
          await client.query(`insert into sold values (${id})`);
          await client.query("update shelf set n = n + 1");
        }
      },
      { deadlineMs: DEADLINE_MS },
    );
    const result = await Promise.race([selling, sleep(ANSWER_MS, undefined, { ref: false })]);
    return result?.outcome ?? "no answer";
  }

  readonly #faults: Readonly<Record<Fault, Breakpoint["action"]>> = {
    cut: ({ cut }) => cut(),
    // The connection stays, but nothing comes through any more.
    silent: ({ stall }) => stall(),
    killed: ({ cut }) => {
      this.#relief = this.#servers[this.#failing].restart();
      cut();
    },
    "disk full": async () => {
      // Its next record needs a new file.
      if (this.#failing === "postgres") await this.#outside.postgres.query("select pg_switch_wal()");
      this.#relieve(fillDisk(this.#servers[this.#failing].folder));
    },
    "flush fails": async () => this.#relieve(await failFlushes(this.#servers[this.#failing].processes)),
  };

  #relieve(end: () => void): void {
    this.#relief = sleep(BROKEN_MS)
      .then(end)
      .then(() => this.#servers[this.#failing].restart());
  }

  async #compare(outcome: Outcome): Promise<string> {
    await until("nothing is promised any more", () => this.#isSettled().catch(() => false));
    const isSold = await Promise.all(KINDS.map((kind) => this.#count(kind, `sold where id = ${this.#sold}`)));
    const found = KINDS.map((kind, place) => `${kind} ${isSold[place] === 1 ? "has" : "lacks"} it`).join(", ");
    if (outcome === "no answer") return outcome;
    const isRight =
      isSold[0] === isSold[1] && (outcome === "unknown" || (isSold[0] === 1) === (outcome === "committed"));
    return isRight ? "" : `${outcome}, but ${found}`;
  }

  async #isSettled(): Promise<boolean> {
    const promised = [await this.#ask("mariadb", "xa recover"), await this.#ask("postgres", "table pg_prepared_xacts")];
    return promised.flat().length === 0 && (await this.#shop?.doubt.list())?.length === 0;
  }

  async #count(kind: Kind, rows: string): Promise<number> {
    const [row] = (await this.#ask(kind, `select count(*) as count from ${rows}`)) as { count: string | number }[];
    return Number(row?.count);
  }

  async #ask(kind: Kind, text: string): Promise<unknown[]> {
    if (kind === "postgres") return (await this.#outside.postgres.query(text)).rows;
    return (await this.#outside.mariadb.query(text))[0] as unknown[];
  }
}
