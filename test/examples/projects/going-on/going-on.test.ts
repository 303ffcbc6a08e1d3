/**
 * Libraries that go on after the end: what is sent too late, ends the transaction by itself, or loses its connection. Whatever it
 * is, both stores have all rows or none, the answer says which, and nothing stays locked. `npm run examples` tries each library
 * in one of its roles, with AYES_TEST_ALL=1 in both.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { join, postgres } from "ayes";
import { createPool, type Pool as MariadbPool } from "mysql2/promise";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { gateSample, sample } from "../../../sample.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { endsAtGreeting } from "../../../servers/postgres-error-proxy.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { CASES, LATE_MS } from "./cases.js";
import { LIBRARIES, type Library } from "./libraries.js";

const PATIENCE_MS = 120_000;
const WAITING = { timeout: PATIENCE_MS / 2 };
/** InnoDB refreshes its list of transactions only if nobody has read the list for 100 ms. */
const WAITING_FOR_INNODB = { ...WAITING, interval: 150 };
const TABLE = "create table orders (id varchar(99) primary key, item varchar(20) not null)";

let first: PostgresServer;
let second: MariadbServer;
let [outside, stock]: Pool[] = [];
let maria: MariadbPool;

beforeAll(async () => {
  [first, second] = [await PostgresServer.start(), await MariadbServer.start()];
  // `cut` spares only its own connection, so these pools must not have a second one.
  outside = new Pool({ ...first.options, max: 1 });
  maria = createPool({ ...second.options, connectionLimit: 1 });
  await outside.query("create database stock");
  stock = new Pool({ ...first.options, database: "stock" });
  // `end` resolves before the connections have closed, so they can still see the server stop.
  for (const pool of [outside, stock]) pool.on("error", () => undefined);
  await Promise.all([outside.query(TABLE), stock.query(TABLE), maria.query(TABLE)]);
}, PATIENCE_MS);

afterAll(async () => {
  await Promise.all([outside, stock, maria].map((one) => one?.end()));
  await Promise.all([first, second].map((one) => one?.stop()));
});

async function ask(at: Library<never>["at"], text: string): Promise<unknown[]> {
  if (at === "postgres") return (await outside.query(text)).rows;
  return (await maria.query(text))[0] as unknown[];
}

/** Cuts all connections of the library: those that look on belong to another one, or are this one. */
async function cut(at: Library<never>["at"]): Promise<void> {
  if (at === "postgres") {
    await outside.query(`select pg_terminate_backend(pid, 60000) from pg_stat_activity
      where datname = 'postgres' and pid <> pg_backend_pid() and backend_type = 'client backend'`);
  }
  if (at !== "mariadb") return;
  const [rows] = await maria.query("select id from information_schema.processlist where id <> connection_id()");
  for (const { id } of rows as { id: number }[]) await maria.query(`kill ${id}`).catch(() => undefined);
}

/** Whether nobody is in a transaction, and nothing is promised. */
async function isQuiet(): Promise<boolean> {
  const { rows } = await stock.query(`select gid from pg_prepared_xacts union all
    select query from pg_stat_activity where state like 'idle in transaction%'`);
  const [promised] = await maria.query("xa recover");
  const [open] = await maria.query("select trx_id from information_schema.innodb_trx");
  return [rows, promised, open].every((found) => (found as unknown[]).length === 0);
}

/** Each library in both roles. A sample has each in one. */
const ROLES = Object.keys(LIBRARIES).flatMap((name, place) => {
  const roles = [`${name} promises`, `${name} decides`];
  return place % 2 === 0 ? roles : roles.reverse();
});

describe.skipIf(NO_POSTGRES || NO_MARIADB).each(gateSample(sample(ROLES), { outerStride: 2 }))("%s", (name) => {
  const decides = name.endsWith(" decides");
  const library = LIBRARIES[name.replace(/ \w+$/, "")] as Library<never>;
  let opened: Awaited<ReturnType<typeof library.open>>;
  let partner: Pool;
  let both: Awaited<ReturnType<typeof begin>>;
  const begin = () => {
    const store = decides ? postgres(partner) : postgres(partner, { decides: true });
    return join({ orders: opened.store, stock: store }, { aborts: "return" });
  };
  beforeAll(async () => {
    partner = new Pool({ ...first.options, database: "stock" });
    opened = await library.open({ postgres: first.options, mariadb: second.options }, decides);
    both = await begin();
  }, PATIENCE_MS);
  afterAll(async () => {
    await both.close();
    await Promise.all([opened.close(), partner.end()]);
  });
  const rows = (text: string) => opened.ask?.(text) ?? ask(library.at, text);

  test.each(Object.entries(CASES))(
    "%s",
    async (what, { work, outcome: expected }) => {
      const key = `${name}: ${what}`;
      const written: { id: string; run: number; is: "sent" | "there" | "refused" }[] = [];
      let run = 0;
      let cutting: Promise<void> | undefined;
      const { outcome, ...rest } = await both
        .transaction(async (t) => {
          run += 1;
          const own = run;
          await (await t.join("stock")).query("insert into orders values ($1, 'tea')", [key]);
          const tx = (await t.join("orders")) as never;
          const write = async () => {
            const row: (typeof written)[number] = { id: `${key} ${written.length}`, run: own, is: "sent" };
            written.push(row);
            try {
              await library.write(tx, row.id);
              row.is = "there";
            } catch (error) {
              row.is = "refused";
              throw error;
            }
          };
          await work({
            write,
            run: async (text) => library.run(tx, text),
            ends: library.ends?.(tx) ?? [],
            cut: async () => (own === 1 ? cut(library.at) : undefined),
            cutAfter: (ms) => {
              cutting ??= sleep(ms).then(() => cut(library.at));
            },
            others: async () => opened.others?.(),
            isPostgres: library.at !== "mariadb",
          });
        })
        .catch((error: Error) => ({ outcome: "aborted" as const, error: String(error) }));
      // A late cut would hit the next case.
      await cutting;
      await expect.poll(() => written.every(({ is }) => is !== "sent"), WAITING).toBe(true);
      if (what.includes("after")) await sleep(2 * LATE_MS);
      await expect.poll(isQuiet, WAITING_FOR_INNODB).toBe(true);
      const found = (await rows(`select id from orders where id like '${key}%' order by id`)) as { id: string }[];
      const { rowCount: partners } = await stock.query("select from orders where id = $1", [key]);
      const kept = written.filter((row) => row.run === run && row.is === "there").map(({ id }) => id);
      const says = JSON.stringify({ outcome, ...rest });
      if (expected) expect(outcome, says).toBe(expected);
      if (outcome !== "unknown") expect(partners, says).toBe(outcome === "committed" ? 1 : 0);
      expect(
        found.map(({ id }) => id),
        says,
      ).toEqual(partners ? kept : []);
    },
    PATIENCE_MS,
  );
});

const ON_POSTGRES = Object.entries(LIBRARIES).filter(([, { at }]) => at === "postgres");
/** A background loop may take some of the doomed connections, so there are enough for the transaction too. */
const DOOMED_CONNECTIONS = 4;

// Vitest fails the run if an error event of a connection has no listener.
test.skipIf(NO_POSTGRES || NO_MARIADB).each(ON_POSTGRES)(
  "%s survives connections that end with their greeting",
  async (name, library) => {
    const proxy = await FaultProxy.to(first.socketPath);
    const places = { postgres: { ...first.options, ...proxy.options }, mariadb: second.options };
    const opened = await library.open(places, true);
    const app = await join({ orders: opened.store }, { log: () => undefined, aborts: "return" });
    onTestFinished(async () => {
      await app.close();
      await opened.close();
      proxy.close();
    });
    let doomed = DOOMED_CONNECTIONS;
    proxy.rule = (connection) => (doomed-- > 0 ? endsAtGreeting(connection) : {});
    proxy.cut();
    const id = `greeting: ${name}`;
    const result = await app.transaction(async (t) => void (await library.write(await t.join("orders"), id)), {
      deadlineMs: PATIENCE_MS / 2,
    });
    expect(result).toMatchObject({ outcome: "committed" });
    expect(doomed).toBeLessThan(0);
    expect((await outside.query("select from orders where id = $1", [id])).rowCount).toBe(1);
  },
);
