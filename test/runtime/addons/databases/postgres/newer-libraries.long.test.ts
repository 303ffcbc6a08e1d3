/** Query extensions of Prisma, cancellation in Kysely, and Drizzle 1: a query or a send stays in its transaction, or is refused. */

import { Client, Pool } from "pg";
import { until } from "../../../../../cli/terminal/polling.js";
import { postgres } from "../../../../../runtime/client.js";
import { HAS_LIBRARIES, load, storeOf } from "../../../../combinations/client.js";
import { join } from "../../../../fixture.js";
import { skipWithout } from "../../../../requirements.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { type Test, t } from "../../../../tap.js";

/** The compiler must not need the libraries, so their objects have this type. */
type Untyped = ReturnType<typeof JSON.parse>;

const UNDO = new Error("roll back");
const TEA = { id: "1", item: "tea" };
const SET_TENANT = "select set_config('app.tenant', 'acme', true)";
const skip = NO_POSTGRES || skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);

const REROUTING: Record<string, (root: Untyped) => (operation: Untyped) => Promise<unknown>> = {
  "into a batch":
    (root) =>
    async ({ args, query }) =>
      (await root.$transaction([root.$executeRawUnsafe(SET_TENANT), query(args)]))[1],
  "into another transaction":
    (root) =>
    ({ model, operation, args }) =>
      root.$transaction((tx: Untyped) => (model ? tx[model][operation](args) : tx[operation](...args))),
  "to the root client":
    (root) =>
    ({ model, operation, args }) =>
      model ? root[model][operation.replace(/^delete$/, "deleteMany")](args) : root[operation](...args),
};

t.test("PostgreSQL", { skip }, async (t) => {
  const server = await PostgresServer.start();
  const admin = new Pool(server.options);
  t.teardown(() => admin.end().then(() => server.stop()));
  await admin.query("create table orders (id text primary key, item text not null); create table audit (line text)");
  const takeOrders = async () => (await admin.query("delete from orders returning *")).rows;
  const appOf = async (t: Test, db: object) => {
    const app = await join({ db: storeOf(postgres, db, true) }, { aborts: "throw", log: () => undefined });
    t.teardown(() => app.close());
    const inFunction = (work: (tx: Untyped) => unknown) => app.transaction(async (t) => work(await t.join("db")));
    return { app, inFunction };
  };
  const prismaOf = (t: Test): Untyped => {
    const adapter = new (load<Untyped>("@prisma/adapter-pg").PrismaPg)(server.options);
    const root = new (load<Untyped>("@prisma/client").PrismaClient)({
      adapter,
      transactionOptions: { maxWait: 60_000, timeout: 60_000 },
    });
    t.teardown(() => root.$disconnect());
    return root;
  };
  const checkSends = async (t: Test, app: Untyped, begin: (work: (tx: object) => unknown) => Promise<unknown>) => {
    const queue = app.queue(t.name.replaceAll(/\W+/g, "-").slice(-60));
    await begin((transaction) => queue.send("kept", { transaction }));
    await t.rejects(
      begin((transaction) => queue.send("undone", { transaction }).then(() => Promise.reject(UNDO))),
      UNDO,
    );
    t.match(await queue.counts(), { ready: 1 }, "a send ends with its transaction");
  };

  for (const [name, rerouting] of Object.entries(REROUTING)) {
    await t.test(`an extension of Prisma moves queries ${name}`, async (t) => {
      const root = prismaOf(t);
      const prisma = root.$extends({ query: { $allOperations: rerouting(root) } });
      const { app, inFunction } = await appOf(t, prisma);
      await admin.query("insert into orders values ('0', 'milk')");
      const queries = [
        (tx: Untyped) => tx.orders.create({ data: TEA }),
        (tx: Untyped) => tx.orders.delete({ where: { id: "0" } }),
        (tx: Untyped) => tx.orders.findMany(),
        (tx: Untyped) => tx.$executeRawUnsafe("delete from orders"),
      ];
      for (const query of queries) await t.rejects(inFunction(query), { code: "invalid", message: /query extension/ });
      t.same(await takeOrders(), [{ id: "0", item: "milk" }]);
      await checkSends(t, app, (work) => prisma.$transaction(work));
      t.same(await prisma.orders.findMany(), [], "the extension works outside of Ayes");
    });
  }

  await t.test("an extension of Prisma that passes the query on may use the root client", async (t) => {
    const root = prismaOf(t);
    const create = async ({ args, query }: Untyped) => {
      await root.$executeRawUnsafe(`insert into audit values ('${await root.orders.count()} before')`);
      return query({ data: { ...args.data, item: args.data.item.toUpperCase() } });
    };
    const { inFunction } = await appOf(t, root.$extends({ query: { orders: { create } } }));
    const undone = inFunction((tx) => tx.orders.create({ data: TEA }).then(() => Promise.reject(UNDO)));
    await t.rejects(undone, UNDO);
    await inFunction((tx) => tx.$transaction([tx.orders.create({ data: TEA })]));
    t.same(await takeOrders(), [{ id: "1", item: "TEA" }]);
    t.same((await admin.query("select line from audit")).rows, Array(2).fill({ line: "0 before" }));
  });

  await t.test("an extension of Prisma may run a query of the same kind before it passes the query on", async (t) => {
    const root = prismaOf(t);
    const $allOperations = async ({ operation, args, query }: Untyped) => {
      if (operation === "findUnique") await root.orders.findUnique({ where: { id: "permission" } });
      if (operation === "$executeRaw") await root.$executeRaw`insert into audit values (${args.text})`;
      return query(args);
    };
    const { inFunction } = await appOf(t, root.$extends({ query: { $allOperations } }));
    const seen = await inFunction(async (tx) => {
      await tx.$executeRaw`insert into orders values (${TEA.id}, ${TEA.item})`;
      return tx.orders.findUnique({ where: { id: TEA.id } });
    });
    t.same([seen, await takeOrders()], [TEA, [TEA]]);
  });

  await t.test("an extension of Prisma answers with another read of the root client", async (t) => {
    const root = prismaOf(t);
    const orders = {
      findUnique: ({ args }: Untyped) => root.orders.findFirst(args),
      findMany: () => ["from a cache"],
    };
    const { inFunction } = await appOf(t, root.$extends({ query: { orders } }));
    const reading = inFunction((tx) => tx.orders.findUnique({ where: { id: TEA.id } }));
    await t.rejects(reading, { code: "invalid", message: /query extension/ });
    t.same(await inFunction((tx) => tx.orders.findMany()), ["from a cache"]);
  });

  await t.test("an extension of Prisma answers with another kind of query", async (t) => {
    const root = prismaOf(t);
    const queries: ((db: Untyped) => unknown)[] = [
      (db) => db.orders.deleteMany(),
      (db) => db.$executeRaw`update orders set item = 'deleted'`,
      (db) => db.$queryRawUnsafe("delete from orders returning id"),
    ];
    let answer: (operation: Untyped) => unknown;
    const $allOperations = async (operation: Untyped) => answer(operation);
    const { inFunction } = await appOf(t, root.$extends({ query: { $allOperations } }));
    for (const query of queries) {
      for (const other of queries.filter((one) => one !== query)) {
        answer = () => other(root);
        await t.rejects(inFunction(query), { code: "invalid", message: /stays committed/ }, `${query} by ${other}`);
      }
    }
    await t.rejects(
      inFunction((tx) => {
        answer = () => root.$queryRaw`select * from orders`;
        return tx.orders.findMany();
      }),
      { code: "invalid" },
    );
    await inFunction((tx) => {
      answer = async ({ operation, args, query }) => {
        if (operation === "create") return query(args);
        await root.$executeRaw`insert into audit values ('replaced')`;
        return tx.orders.create({ data: TEA });
      };
      return tx.orders.deleteMany();
    });
    t.same(await takeOrders(), [TEA], "the other query may run in the transaction");
  });

  await t.test("Drizzle's own driver commits, and a savepoint's rollback undoes its jobs", async (t) => {
    const db = load<Untyped>("drizzle-orm-1/postgres").drizzle({
      connection: { ...server.options, host: "localhost", path: `${server.folder}/.s.PGSQL.5432` },
    });
    const { app } = await appOf(t, db);
    t.teardown(() => db.$client.end());
    const { pgTable, text } = load<Untyped>("drizzle-orm-1/pg-core");
    const orders = pgTable("orders", { id: text(), item: text() });
    const queue = app.queue("own-driver");
    let leaked: Untyped;
    await app.transaction(async (t) => {
      const tx: Untyped = await t.join("db");
      const nested = (inner: Untyped, row: object) => inner.bulkInsert(orders, [row]).then(() => t.send(queue, row));
      await tx.transaction(async (inner: Untyped) => {
        leaked = inner;
        t.put("price", (await t.get<number>("price")).value ?? 3);
        await nested(inner, TEA);
        const undone = inner.transaction((deeper: Untyped) =>
          nested(deeper, { id: "2", item: "milk" }).then(() => Promise.reject(UNDO)),
        );
        await undone.catch(() => undefined);
      });
    });
    t.match(await queue.counts(), { ready: 1 });
    await t.rejects(leaked.bulkInsert(orders, [{ id: "3", item: "late" }]), { code: "invalid" });
    t.same(await takeOrders(), [TEA]);
    await app.transaction(async (t) => {
      const tx: Untyped = await t.join("db");
      void tx.bulkInsert(orders, [TEA]).then(() => t.send(queue, TEA));
    });
    t.same(await takeOrders(), [TEA]);
    t.match(await queue.counts(), { ready: 2 }, "the commit waits for a bulk write");
    await t.rejects(
      db.transaction((transaction: object) => app.send("mails", 0, { transaction })),
      { code: "invalid", message: /driver drizzle-orm\/postgres\./ },
    );
  });

  await t.test("a wrapper is not taken for an unknown library", async (t) => {
    const bound = (object: Untyped, key: PropertyKey): unknown => object[key]?.bind?.(object);
    const onlyMethods = new Proxy(admin, { get: bound });
    const db = load<Untyped>("drizzle-orm/node-postgres").drizzle(admin);
    db.session = new Proxy(db.session, { get: (session, key) => bound(session, key) ?? session[key] });
    for (const [method, wrapper] of Object.entries({ query: onlyMethods, execute: db })) {
      const { inFunction } = await appOf(t, wrapper);
      await inFunction(async (tx) => void (await tx[method]("insert into orders values ('1', 'tea')")));
      t.same(await takeOrders(), [TEA]);
    }
  });

  await t.test("the cancellable queries of Kysely", async (t) => {
    const { CompiledQuery, Kysely, PostgresDialect, sql } = load<Untyped>("kysely");
    const pool = new Pool({ ...server.options, max: 1 });
    const db = new Kysely({ dialect: new PostgresDialect({ pool, controlClient: Client }) });
    const { inFunction } = await appOf(t, db);
    t.teardown(() => db.destroy());
    const cancellable = (signal = new AbortController().signal) => ({
      signal,
      inflightQueryAbortStrategy: "cancel query",
    });
    const insert = (tx: Untyped) => tx.insertInto("orders").values(TEA).execute(cancellable());
    const sleeping = "select from pg_stat_activity where wait_event = 'PgSleep'";
    const cancel = async (tx: Untyped) => {
      const controller = new AbortController();
      const sleep = sql`select pg_sleep(600)`.execute(tx, cancellable(controller.signal));
      await until("the query runs", async () => (await admin.query(sleeping)).rowCount === 1);
      controller.abort(UNDO);
      await sleep;
    };
    await t.rejects(
      inFunction((tx) => insert(tx).then(() => cancel(tx))),
      UNDO,
    );
    await t.rejects(
      inFunction((tx) => tx.executeQuery({ query: {}, sql: 1 }, cancellable())),
      Error,
    );
    const forbidden = CompiledQuery.raw("prepare transaction 'mine'");
    const stream = (tx: Untyped) => tx.getExecutor().stream(forbidden, 1, cancellable()).next();
    await t.rejects(inFunction(stream), { code: "invalid" });
    await inFunction(insert);
    t.same(await takeOrders(), [TEA], "the pool's only connection has returned each time");
  });

  const drivers = {
    "node-postgres": () => new Pool(server.options),
    "postgres-js": () => load<Untyped>("postgres").default({ ...server.options, onnotice: () => undefined }),
  };
  for (const [name, driver] of Object.entries(drivers)) {
    await t.test(`Drizzle 1 over ${name}`, async (t) => {
      const { pgTable, text } = load<Untyped>("drizzle-orm-1/pg-core");
      const orders = pgTable("orders", { id: text().primaryKey(), item: text().notNull() });
      const relations = load<Untyped>("drizzle-orm-1").defineRelations({ orders });
      const db = load<Untyped>(`drizzle-orm-1/${name}`).drizzle({ client: driver(), relations });
      t.teardown(() => db.$client.end());
      const { app, inFunction } = await appOf(t, db);
      const insert = async (tx: Untyped, id: string) => void (await tx.insert(orders).values({ ...TEA, id }));
      const insertAndFail = (tx: Untyped) => insert(tx, "2").then(() => Promise.reject(UNDO));
      await t.rejects(inFunction(insertAndFail), UNDO);
      let ended: Untyped;
      const seen = await inFunction(async (tx) => {
        ended = tx;
        await insert(tx, "1");
        await t.rejects(tx.transaction(insertAndFail), UNDO);
        return tx.query.orders.findMany();
      });
      await t.rejects(insert(ended, "3"), { cause: { code: "invalid" } });
      t.same([seen, await takeOrders()], [[TEA], [TEA]]);
      await checkSends(t, app, (work) => db.transaction(work));
    });
  }
});
