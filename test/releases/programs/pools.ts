/** Applications that use a small pool for their own transactions and for Ayes at the same time. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { deferred } from "../../../runtime/async/deferred.js";
import { load, onPostgres, outcomeOf, type Program, QUIET, type Scene, SLOW, type Untyped } from "../program.js";

/** `own` runs a text in a transaction of the application, and keeps that transaction open until `work` has finished. */
type Shared = { db: Untyped; own(text: string, work: () => Promise<void>): Promise<unknown> };

/** Many applications configure each new connection without waiting for the answer. */
function poolOf({ postgres }: Scene, max: number): Pool {
  return new Pool({ ...postgres, max }).on("connect", (client) => void client.query("set timezone = 'UTC'"));
}

const LIBRARIES = {
  pg(scene, max) {
    const db = poolOf(scene, max);
    const own: Shared["own"] = async (text, work) => {
      const client = await db.connect();
      await client.query(`begin; ${text}`);
      const isDone = await work().then(
        () => true,
        () => false,
      );
      // The client returns to the pool while its last statement is still running.
      const ending = client.query(isDone ? "commit" : "rollback");
      client.release();
      await ending;
    };
    return { db, own };
  },
  Drizzle(scene, max) {
    const db = load("drizzle-orm/node-postgres").drizzle(poolOf(scene, max));
    return { db, own: (text, work) => db.transaction((tx: Untyped) => tx.execute(text).then(work)) };
  },
  Knex({ postgres }, max) {
    const db = load("knex")({ client: "pg", connection: postgres, pool: { min: 0, max } });
    return { db, own: (text, work) => db.transaction((tx: Untyped) => tx.raw(text).then(work)) };
  },
  Kysely(scene, max) {
    const { Kysely, PostgresDialect, sql } = load("kysely");
    const db = new Kysely({ dialect: new PostgresDialect({ pool: poolOf(scene, max) }) });
    return { db, own: (text, work) => db.transaction().execute((tx: Untyped) => sql.raw(text).execute(tx).then(work)) };
  },
  "postgres.js"({ postgres: { host, port, user, database } }, max) {
    const db = load("postgres").default({ host, port, user, database, max, onnotice: () => undefined });
    return { db, own: (text, work) => db.begin((tx: Untyped) => tx.unsafe(text).then(work)) };
  },
} satisfies Record<string, (scene: Scene, max: number) => Shared>;

async function share({ ayes, see }: Scene, name: string, { db, own }: Shared): Promise<void> {
  const app: Untyped = await ayes.join({ db: ayes.postgres(db, { schema: "ayes" }) }, QUIET);
  const order = async (number: number): Promise<string[]> => {
    const work = (): Promise<void> =>
      sleep(5).then(() => (number % 2 ? Promise.reject(new Error("sold out")) : undefined));
    await own(`insert into orders values ('${name} ${number}')`, work).catch(() => undefined);
    const calls = [
      app.transact([{ op: "add", key: name, delta: 1 }], SLOW),
      app.get(name, SLOW),
      app.send("mails", name),
    ];
    return Promise.all(calls.map(outcomeOf));
  };
  const customers = [0, 1, 2].map(async (first) => [await order(first), await order(first + 3)]);
  const outcomes = new Set((await Promise.all(customers)).flat(2));
  const mails: unknown[] = [];
  await app.queue("mails").drain(({ data }: Untyped) => void mails.push(data));
  see(name, [[...outcomes], (await app.get(name, SLOW)).value, mails.length]);
  await app.close();
}

/** A job ends and a watch polls while a script holds the only connection in a transaction. */
async function migrate({ ayes, see }: Scene, name: string, db: Untyped, run: (text: string) => Promise<unknown>) {
  const app: Untyped = await ayes.join({ db: ayes.postgres(db, { schema: "ayes" }) }, QUIET);
  const watch = app.watch({ prefix: name });
  await watch.started;
  const change = watch.next().then(
    ({ value }: Untyped) => value.changes,
    ({ code }: Untyped) => code,
  );
  const reports = app.queue(name);
  const id = await reports.send(null);
  const [started, begun] = [deferred(), deferred()];
  const report = async (): Promise<void> => {
    started.resolve();
    await begun.promise;
  };
  reports.work(report, { maxAttempts: 1 });
  await started.promise;
  const result = outcomeOf(reports.result(id, SLOW));
  await run("begin");
  begun.resolve();
  await sleep(2500);
  await run("commit");
  await app.put(name, "migrated", SLOW);
  see(name, [await change, await result]);
  await app.close();
}

/** Prisma connects before `join`, as in NestJS, so its pool is hidden. */
async function prismaAsCustomer({ postgres }: Scene): Promise<Untyped> {
  const plain = new (load("@prisma/client").PrismaClient)({
    adapter: new (load("@prisma/adapter-pg").PrismaPg)(postgres),
  });
  await plain.$connect();
  function $transaction(this: Untyped, work: Untyped, options: object): Promise<unknown> {
    const asCustomer = (tx: Untyped) => tx.$executeRawUnsafe("set local role pg_monitor").then(() => work(tx));
    return plain.$transaction.call(this, asCustomer, { maxWait: 60_000, timeout: 60_000, ...options });
  }
  return plain.$extends({ client: { $transaction } });
}

export const POOL_PROGRAMS = {
  "a Prisma begins each transaction with a restricted role": {
    needs: ["postgres"],
    rows: "select id, (select array_agg(distinct tableowner = user) from pg_tables where schemaname = 'ayes') as owned from orders",
    async run(scene) {
      await poolOf(scene, 1).query("create table orders (id text, item text); grant all on orders to pg_monitor");
      const prisma = await prismaAsCustomer(scene);
      const app: Untyped = await scene.ayes.join({ db: scene.ayes.postgres(prisma, { schema: "ayes" }) }, QUIET);
      await app.send("mails", 0);
      await prisma.$transaction(async (tx: Untyped) => {
        await tx.orders.create({ data: { id: "1", item: "tea" } });
        await app.queue("mails").send(1, { transaction: tx });
      });
      await app.put("stock", 4, SLOW);
      scene.see("the key and the jobs", [
        (await app.get("stock", SLOW)).value,
        (await app.queue("mails").list()).length,
      ]);
    },
  },

  "a request forgets its COMMIT while a timer sends jobs": {
    needs: ["postgres"],
    rows: "select id from orders",
    async run({ ayes, postgres, see }) {
      const pool = new Pool({ ...postgres, max: 1, idleTimeoutMillis: 2000 });
      await pool.query("create table orders (id int)");
      const db = load("drizzle-orm/node-postgres").drizzle(pool);
      const app: Untyped = await ayes.join({ db: ayes.postgres(db, { schema: "ayes" }) }, QUIET);
      await app.send("pings", 0);
      const client = await pool.connect();
      await client.query("begin; insert into orders values (1)");
      let hasEnded = false;
      client.once("end", () => (hasEnded = true)).release();
      for (let round = 0; round < 60 && !hasEnded; round += 1)
        await outcomeOf(app.send("pings", 1)).then(() => sleep(150));
      see("the forgotten transaction has ended", hasEnded);
      await db.execute("insert into orders values (2)");
    },
  },

  "a script sends BEGIN and COMMIT through the only connection of a worker and a watch": {
    needs: ["postgres"],
    async run(scene) {
      const pool = poolOf(scene, 1);
      await migrate(scene, "pg", pool, (text) => pool.query(text));
      const { db } = LIBRARIES["postgres.js"](scene, 1);
      await migrate(scene, "postgres", db, (text) => db.unsafe(text));
    },
  },

  "a thousand calls wait for a pool of one connection": {
    needs: ["postgres"],
    async run(scene) {
      const { app } = await onPostgres(scene, "select 1", { ...scene.postgres, max: 1 });
      const calls = Array.from({ length: 250 }, (_, index) => [
        app.put(`stock/${index}`, index, SLOW),
        app.get(`stock/${index}`, SLOW),
        app.scan({ prefix: `orders/${index}` }, SLOW),
        app.transaction((t) => t.join("db").then(() => t.put(`orders/${index}`, true)), SLOW),
      ]);
      scene.see("the outcomes", [...new Set(await Promise.all(calls.flat().map(outcomeOf)))]);
      scene.see("the keys", (await app.keys({ limit: 1000 }, SLOW)).keys.length);
    },
  },

  "an application shares a pool of one or two connections with Ayes": {
    needs: ["postgres"],
    rows: "select id from orders order by id",
    isCostly: true,
    async run(scene) {
      await poolOf(scene, 1).query("create table orders (id text)");
      for (const [name, open] of Object.entries(LIBRARIES))
        for (const max of [1, 2]) await share(scene, `${name} with ${max}`, open(scene, max));
    },
  },
} satisfies Record<string, Program>;
