/** Jobs that are sent in a transaction of each library, and workers that keep their leases while that library's pool is exhausted. */

import { setTimeout as sleep } from "node:timers/promises";
import { sqlite } from "ayes";
import Sqlite from "better-sqlite3";
import { drizzle } from "drizzle-orm/better-sqlite3";
import { sql as kyselySql } from "kysely";
import { createConnection } from "mysql2/promise";
import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { gateSample, sample } from "../../../sample.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { MysqlServer, NO_MYSQL } from "../../../servers/mysql-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { POLLING, TIMEOUT_MS, temporaryFolder } from "../harness.js";
import {
  BESIDE_MYSQL,
  EMBEDDED,
  type Library,
  ON_MYSQL,
  ON_POSTGRES,
  type Open,
  sequelizeOnPostgres,
  type Tx,
} from "../libraries.js";
import { appOn, invalid } from "../mails.js";

const AWKWARD = { text: `it's "?" \\? $1 :name ; -- \u{1F375}`, list: [null, 1.5] };
const UNDO = new Error("roll back");
const LEASE_MS = 1500;
const POOL_SIZE = 4;

/** The first send comes right after `join`, as in a serverless function. */
async function checkSends(library: Library): Promise<void> {
  const scene = await appOn(library);
  const { drained, send } = scene;
  await library.transaction(({ handle }) => send("first", handle, AWKWARD));
  const undone = library.transaction(({ handle }) => send("rolled back", handle).then(() => Promise.reject(UNDO)));
  await expect(undone).rejects.toBe(UNDO);
  let ended = {};
  await library.transaction(async ({ handle, run }) => {
    ended = handle;
    await run("savepoint mine");
    await send("rolled back to a savepoint", handle);
    await run("rollback to savepoint mine");
    await send("first", handle, "a duplicate");
    await send("second", handle);
    await send("second", handle, "a duplicate");
  });
  await expect(send("ended", ended)).rejects.toMatchObject(invalid(/not an open transaction/));
  await expect(send("root", library.root)).rejects.toMatchObject(invalid(/the pool or the root object/));
  await expect(send("unknown", { query: () => undefined })).rejects.toMatchObject({ code: "invalid" });
  expect(await drained()).toEqual({ first: AWKWARD, second: 0 });
  await checkParallelSends(library, scene);
  await checkOvertakingRollback(library, scene);
  await checkNestedSends(scene);
  await checkBatches(library, scene);
  await checkTriedSends(library, scene);
}

async function checkTriedSends(library: Library, { mails, drained }: Scene): Promise<void> {
  await mails.send(0, { id: "freed", deduplicateMs: 0 });
  await drained();
  const answers: unknown[] = [];
  await library.transaction(async ({ handle: transaction }) => {
    const ids = ["second", "tried", "tried", "freed"];
    answers.push(...(await Promise.all(ids.map((id) => mails.trySend(1, { id, transaction })))));
  });
  expect(answers.sort()).toEqual(["freed", "tried", undefined, undefined]);
  expect(await drained()).toEqual({ tried: 1, freed: 1 });
}

type Scene = Awaited<ReturnType<typeof appOn>>;

/** Replacing a done job takes two statements, and other sends and statements compete for the connection. */
async function checkParallelSends(library: Library, { mails, drained }: Scene): Promise<void> {
  await library.transaction(async ({ handle: transaction, run }) => {
    const others = async () => {
      for (let count = 0; count < 8; count += 1) await run("select 1");
    };
    const sends = ["first", "second", "third"].map((id) => mails.send("new", { id, replace: true, transaction }));
    await Promise.all([...sends, others()]);
  });
  expect(await drained()).toEqual({ first: "new", second: "new", third: "new" });
}

/** The batch needs more than one statement. */
async function checkBatches(library: Library, { app }: Scene): Promise<void> {
  const queue = app.queue<number>("batches");
  const jobs = Array.from({ length: 520 }, (_, data) => ({ data, id: `n${data % 519}`, group: "g", maxAttempts: 2 }));
  const send = ({ handle }: Tx) => queue.sendMany(jobs, { transaction: handle });
  await expect(library.transaction((tx) => send(tx).then(() => Promise.reject(UNDO)))).rejects.toBe(UNDO);
  expect(await queue.counts()).toMatchObject({ waiting: 0 });
  await library.transaction(send);
  expect(await queue.counts()).toMatchObject({ waiting: 519 });
}

type Nest = (work: (inner: object) => unknown) => unknown;

/** Begins a nested transaction in the library's own way, or else with statements. */
function nestIn(handle: object): Nest {
  const db = Object(handle);
  const method = ["$transaction", "transaction", "savepoint"].find((name) => typeof db[name] === "function");
  if (method && !db.selectFrom && !db.pragma) return (work) => db[method](work);
  const run = (text: string) => {
    if (db.selectFrom) return kyselySql.raw(text).execute(db);
    return db.pragma ? db.prepare(text).run() : (db.promise?.() ?? db).query(text);
  };
  const name = `s${crypto.randomUUID().slice(0, 8)}`;
  return async (work) => {
    await run(`savepoint ${name}`);
    try {
      await work(db);
      await run(`release savepoint ${name}`);
    } catch (error) {
      await run(`rollback to ${name}`);
      throw error;
    }
  };
}

async function checkNestedSends({ app, drained }: Scene): Promise<void> {
  await app.transaction(async (t) => {
    const db = Object(await t.join("db"));
    const send = (id: string) => t.send("mails", 0, { id });
    send("before");
    for (const row of ["bad 1", "good", "bad 2"]) {
      const nested = nestIn(db)(async (inner) => {
        send(row);
        await nestIn(inner)(async () => send(`inside ${row}`));
        if (row !== "good") throw UNDO;
      });
      await Promise.resolve(nested).catch((error) => expect(error).toBe(UNDO));
    }
    if (db.pragma) {
      const undone = db.transaction((id: string) => {
        send(id);
        throw UNDO;
      });
      expect(() => undone("synchronous")).toThrow(UNDO);
    }
    if (db.unsafe) await db.savepoint((sql: { rollback(): unknown }) => send("by hand") && sql.rollback());
    send("after");
  });
  expect(await drained()).toEqual({ before: 0, good: 0, "inside good": 0, after: 0 });
}

/** Another branch of a `Promise.all` fails before, during or after the statements of a send. */
async function checkOvertakingRollback(library: Library, { mails, drained }: Scene): Promise<void> {
  const ticks = async (count: number) => {
    for (let tick = 0; tick < count; tick += 1) await undefined;
  };
  for (const replace of [false, true]) {
    for (let lead = -12; lead < 20; lead += 1) {
      let sending: Promise<unknown> | undefined;
      const undone = library.transaction(async ({ handle: transaction, run }) => {
        const send = () => mails.send(0, { id: `${lead} ${replace}`, replace, transaction });
        sending = ticks(-lead)
          .then(send)
          .catch(() => undefined);
        for (let count = 15; count < lead; count += 1) await run("select 1");
        await ticks(lead);
        throw UNDO;
      });
      await expect(undone).rejects.toBe(UNDO);
      await sending;
    }
  }
  expect(await drained()).toEqual({});
}

/** Creating the tables needs a second connection, so an earlier instance does that. */
async function checkPoolOfOne<Options>(open: Open<Options>, options: Options): Promise<void> {
  const earlier = await appOn(await open(options, 1));
  await earlier.app.send("setup", 0);
  await earlier.app.close();
  await checkSends(await open(options, 1));
}

/** `other` uses a fresh database on the same server. In MariaDB and MySQL, one transaction can write to both databases. */
async function checkServer(library: Library, other: Library, spansDatabases = false): Promise<void> {
  const { app, drained, send } = await appOn(library);
  await app.send("setup", 0);
  const elsewhere = await appOn(other);
  await other.transaction(({ handle }) => elsewhere.send("theirs", handle));
  const crossing = other.transaction(({ handle }) => send("crossing", handle));
  if (spansDatabases) await crossing;
  else await expect(crossing).rejects.toMatchObject(invalid(/belongs to/));
  expect(await drained()).toEqual(spansDatabases ? { crossing: 0 } : {});
  expect(await elsewhere.drained()).toEqual({ theirs: 0 });

  await app.transaction(async (t) => send("joined", Object(await t.join("db"))));
  const undone = app.transaction(async (t) => send("undone", Object(await t.join("db"))).then(() => t.abort("no")));
  await expect(undone).rejects.toMatchObject({ code: "declined" });
  expect(await drained()).toEqual({ joined: 0 });
}

/** A second instance with a pool of its own would take the job as soon as the lease expired. */
async function checkLeases(library: Library, rival: Library): Promise<void> {
  const { mails, send } = await appOn(library);
  const second = await appOn(rival);
  await second.app.send("setup", 0);
  const attempts: number[] = [];
  mails.work(
    async (job) => {
      attempts.push(job.attempt);
      second.mails.work((taken) => void attempts.push(taken.attempt), { leaseMs: LEASE_MS });
      const end = sleep(2.5 * LEASE_MS);
      await Promise.all(Array.from({ length: POOL_SIZE + 1 }, () => library.transaction(() => end)));
      return "sent";
    },
    { leaseMs: LEASE_MS },
  );
  await library.transaction(({ handle }) => send("slow", handle));
  expect(await second.mails.result("slow")).toBe("sent");
  expect(attempts).toEqual([1]);
}

describe.skipIf(NO_POSTGRES)("PostgreSQL", { timeout: TIMEOUT_MS }, () => {
  let server: PostgresServer;
  let count = 0;
  beforeAll(async () => {
    server = await PostgresServer.start({ max_prepared_transactions: 0 });
  }, TIMEOUT_MS);
  afterAll(() => server.stop(), TIMEOUT_MS);
  const fresh = async () => {
    const [admin, database] = [new Client(server.options), `shop_${++count}`];
    await admin.connect();
    await admin.query(`create database ${database}`).finally(() => admin.end());
    return { ...server.options, database };
  };

  describe.for(gateSample(sample(Object.entries(ON_POSTGRES)), { outerStride: 2 }))("%s", ([name, open]) => {
    test("sends, with a pool of one", async () => checkPoolOfOne(open, await fresh()));
    test("a fresh database, the wrong database, and t.join", async () =>
      checkServer(await open(await fresh(), 2), await open(await fresh(), 2)));
    test("leases", async () => {
      const options = await fresh();
      await checkLeases(await open(options, POOL_SIZE), await open(options, POOL_SIZE));
    });

    test("a worker survives the loss of all connections", async () => {
      const options = await fresh();
      const { mails } = await appOn(await open(options, POOL_SIZE));
      mails.work((job) => job.id);
      const admin = new Client(options);
      await admin.connect();
      onTestFinished(() => admin.end());
      const others = "from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()";
      const listeners = async () => (await admin.query(`select ${others} and query like 'listen %'`)).rowCount;
      if (name.includes("postgres.js")) await expect.poll(listeners, POLLING).toBe(1);
      expect(await mails.result(await mails.send(0, { id: "before" }))).toBe("before");
      await admin.query(`select pg_terminate_backend(pid, 60000) ${others}`);
      const sender = await appOn(await ON_POSTGRES.pg(options, 2));
      expect(await sender.mails.result(await sender.mails.send(0, { id: "after" }))).toBe("after");
    });

    test("repeatable read, and the library's own form of a serialization failure", async () => {
      const library = await open(await fresh(), 2);
      const { mails, drained, send } = await appOn(library);
      await mails.send(0, { id: "before" });
      const snapshot = async ({ run }: Tx) => {
        await run("set transaction isolation level repeatable read");
        await run("select 1");
      };
      await library.transaction((tx) => snapshot(tx).then(() => send("repeatable", tx.handle)));
      const racing = library.transaction(async (tx) => {
        await snapshot(tx);
        await mails.send(0, { id: "raced" });
        await send("raced", tx.handle, "a duplicate");
      });
      const conflict = name.startsWith("Drizzle") ? { cause: { code: "40001" } } : { code: "40001" };
      await expect(racing).rejects.toMatchObject(name.includes("Prisma") ? { code: "P2034" } : conflict);
      expect(await drained()).toEqual({ before: 0, repeatable: 0, raced: 0 });
    });
  });

  test("Sequelize", async () => checkPoolOfOne(sequelizeOnPostgres, await fresh()));

  test("nested transactions of Drizzle, with another library in join", async () => {
    const options = await fresh();
    const { drained, send } = await appOn(await ON_POSTGRES.pg(options, 2));
    for (const name of ["Drizzle", "Drizzle over postgres.js"]) {
      type Nesting = { transaction(work: (tx: object) => Promise<unknown>): Promise<unknown> };
      await (await ON_POSTGRES[name](options, 1)).transaction(async ({ handle }) => {
        const outer = handle as Nesting;
        await outer.transaction((inner) => send(name, inner));
        const undone = outer.transaction((inner) => send("undone", inner).then(() => Promise.reject(UNDO)));
        await expect(undone).rejects.toBe(UNDO);
      });
    }
    expect(await drained()).toEqual({ Drizzle: 0, "Drizzle over postgres.js": 0 });
  });
});

for (const [title, Server, skip] of [
  ["MariaDB", MariadbServer, NO_MARIADB],
  ["MySQL", MysqlServer, NO_MYSQL],
] as const) {
  describe.skipIf(skip)(title, { timeout: TIMEOUT_MS }, () => {
    let server: MariadbServer | MysqlServer;
    let count = 0;
    beforeAll(async () => {
      server = await Server.start();
    }, TIMEOUT_MS);
    afterAll(() => server.stop(), TIMEOUT_MS);
    const fresh = async () => {
      const [admin, database] = [await createConnection(server.options), `shop_${++count}`];
      await admin.query(`create database ${database}`).finally(() => admin.end());
      return { ...server.options, database };
    };

    test("a transaction on another server is refused", async () => {
      const otherServer = await Server.start();
      onTestFinished(() => otherServer.stop(), TIMEOUT_MS);
      const [library, other] = [
        await ON_MYSQL.mysql2(server.options, 2),
        await ON_MYSQL.mysql2(otherServer.options, 2),
      ];
      const { send } = await appOn(library);
      const crossing = () => other.transaction(({ handle }) => send("crossing", handle));
      await expect(crossing(), "without tables").rejects.toMatchObject(invalid(/belongs to/));
      await (await appOn(other)).app.send("setup", 0);
      await expect(crossing(), "with tables").rejects.toMatchObject(invalid(/belongs to another database/));
    });

    const orms = Object.entries(BESIDE_MYSQL).filter(([name]) => name !== "Prisma" || title === "MariaDB");
    test.for(sample(orms, { first: title === "MariaDB" ? 1 : 0 }))("%s", async ([, open]) =>
      checkPoolOfOne(open, await fresh()),
    );

    describe.for(sample(Object.entries(ON_MYSQL), { first: title === "MariaDB" ? 0 : 1 }))("%s", ([, open]) => {
      test("sends, with a pool of one", async () => checkPoolOfOne(open, await fresh()));
      test("a fresh database, the wrong database, and t.join", async () =>
        checkServer(await open(await fresh(), 2), await open(await fresh(), 2), true));
      test("leases", async () => {
        const options = await fresh();
        await checkLeases(await open(options, POOL_SIZE), await open(options, POOL_SIZE));
      });
    });
  });
}

describe("embedded databases", { timeout: TIMEOUT_MS }, () => {
  test.for(Object.entries(EMBEDDED))("%s", async ([, open]) =>
    checkSends(await open(`${temporaryFolder()}/shop.db`, 1)),
  );

  test.for(["better-sqlite3", "Drizzle"])("a synchronous transaction of %s", async (name) => {
    const file = `${temporaryFolder()}/shop.db`;
    const { mails, send } = await appOn({ adapter: sqlite(file) });
    const db = new Sqlite(file);
    onTestFinished(() => void db.close());
    const root = name === "Drizzle" ? drizzle(db) : db;
    const transaction = (work: (tx: object) => void) =>
      name === "Drizzle" ? drizzle(db).transaction(work) : db.transaction(() => work(db))();
    transaction((tx) => void send("first", tx, AWKWARD));
    const undo = (tx: object) => {
      void send("rolled back", tx);
      throw UNDO;
    };
    expect(() => transaction(undo)).toThrow(UNDO);
    await expect(async () => send("outside", root)).rejects.toMatchObject(invalid(/not an open transaction/));

    const seen: unknown[] = [];
    mails.work((job) => void seen.push(job.data));
    transaction((tx) => void send("last", tx, "last"));
    await expect.poll(() => seen, POLLING).toEqual([AWKWARD, "last"]);
  });
});
