/** The oldest version of each library that `peerDependencies` allows commits, rolls back, and survives a lost connection. */

import { readFileSync } from "node:fs";
import { PATIENCE_MS, poll } from "../../cli/terminal/polling.js";
import { isSynchronous } from "../../runtime/addons/databases/application-transaction.js";
import type { Queue, ReturningStore } from "../../runtime/client.js";
import { defaultDeadlines } from "../fixture.js";
import { skipUnlessChosen } from "../requirements.js";
import { checkLateCalls } from "../runtime/addons/uploads/late-calls.js";
import { gateSample } from "../sample.js";
import { SKIP, startSqlServer } from "../servers/sql-servers.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import {
  EMBEDDED,
  type Library,
  load,
  NO_LIBRARIES,
  ON_MARIADB,
  ON_POSTGRES,
  PACKAGE,
  type Query,
} from "./libraries.js";

/** Prisma 5.0 has only native engines, which it downloads from outside of the npm registry. 5.11 also runs on WebAssembly. */
const SUBSTITUTES: Record<string, string> = { "@prisma/client 5.0.0": "5.11.0" };
/** `s3.long.test.ts` tests it. */
const SDK = "@aws-sdk/client-s3";
const NEVER = new Promise(() => undefined);
const DECLINED = new Error("the card was declined");

// Lost connections cause warnings.
process.removeAllListeners("warning");
// Prisma's engine leaves the timer of each transaction running, which would keep the process alive for two minutes.
t.teardown(() => void setTimeout(() => process.exit(), 3000).unref());

t.test("the tested versions are the declared minimums", { skip: NO_LIBRARIES }, async (t) => {
  const manifest = (folder: string) => JSON.parse(readFileSync(new URL(`${folder}/package.json`, PACKAGE), "utf8"));
  const ranges: Record<string, string> = manifest("../..").peerDependencies;
  t.same([SDK, ...Object.keys({ ...ON_POSTGRES, ...ON_MARIADB, ...EMBEDDED })].sort(), Object.keys(ranges).sort());
  for (const [name, range] of Object.entries(ranges)) {
    const minimum = `${range.replace(/^>=/, "")}.0.0`.split(".", 3).join(".");
    t.equal(manifest(`node_modules/${name}`).version, SUBSTITUTES[`${name} ${minimum}`] ?? minimum, name);
  }
});

/** The result checks that exactly these orders have a row and a job that has run. */
function startWorker(
  t: Test,
  mails: Pick<Queue<string>, "work" | "counts">,
  query: Query,
): (...ids: string[]) => Promise<void> {
  const mailed = new Set<string>();
  mails.work(({ data }) => void mailed.add(data));
  return async (...ids) => {
    const rows = await query("select id from orders order by id");
    t.same(
      rows.map(({ id }) => id),
      ids,
      "the rows",
    );
    // A pool can still hand out a connection that the server has ended, so any single read may fail.
    const counts = await poll(
      () => mails.counts().catch(() => undefined),
      (seen) => (seen?.done ?? 0) >= ids.length,
      PATIENCE_MS,
    );
    t.same([...mailed].sort(), ids, "the jobs");
    t.match(counts, { waiting: 0, running: 0, done: ids.length });
  };
}

/** Each order is a row and a job. `disconnect` ends all sessions of the library on the server. */
async function check(t: Test, library: Library, query: Query, disconnect?: () => Promise<unknown>): Promise<void> {
  t.teardown(() => library.close());
  await library.transaction(async (tx) => library.run(tx, "create table orders (id varchar(40))"));
  await using app = await defaultDeadlines.join({ db: library.adapter }, { aborts: "throw", log: () => undefined });
  const mails = app.queue<string>("mails");
  const insert = (tx: unknown, id: string): unknown => library.run(tx, `insert into orders values ('${id}')`);
  const inAyes = (id: string, last?: () => unknown): Promise<unknown> =>
    app.transaction(
      async (tx) => {
        await insert(await tx.join("db"), id);
        tx.send("mails", id);
        await last?.();
      },
      { deadlineMs: PATIENCE_MS },
    );
  let ended: object = {};
  const inLibrary = (id: string, last?: () => unknown): Promise<unknown> =>
    library.transaction(async (transaction) => {
      ended = transaction;
      await insert(transaction, id);
      await mails.send(id, { transaction });
      await last?.();
    });
  await inAyes("a");
  await inLibrary("b");
  for (const order of [inAyes, inLibrary])
    await t.rejects(
      order("rolled back", () => Promise.reject(DECLINED)),
      DECLINED,
    );
  const sendLate = async (): Promise<unknown> => mails.send("late", { transaction: ended });
  if (!library.hidesRollback) await t.rejects(sendLate, { code: "invalid" }, "a send after the rollback");
  if (!isSynchronous(ended))
    await checkLateCalls(t, app as unknown as ReturningStore, { begin: library.transaction, run: library.run });
  const expect = startWorker(t, mails, query);
  await expect("a", "b");
  if (!disconnect) return;
  let attempts = 0;
  await inAyes("c", () => ++attempts === 1 && disconnect());
  t.ok(attempts > 1, "a transaction that has lost its connection is retried");
  await expect("a", "b", "c");
  await t.rejects(
    inLibrary("lost", () => disconnect().then(() => library.crashesAfterLoss && NEVER)),
    Error,
  );
  await inAyes("d");
  await expect("a", "b", "c", "d");
}

t.test("PostgreSQL", { skip: NO_LIBRARIES || SKIP.PostgreSQL }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  for (const [name, open] of gateSample(Object.entries(ON_POSTGRES))) {
    const { url, query } = await server.database();
    const address = { ...loginOf(url), host: server.process.folder };
    const others = "from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()";
    await t.test(name, async (t) =>
      check(t, await open(address), query, () => query(`select pg_terminate_backend(pid, 10000) ${others}`)),
    );
  }
});

t.test("MariaDB", { skip: NO_LIBRARIES || SKIP.MariaDB }, async (t) => {
  const server = await startSqlServer(t, "MariaDB");
  for (const [name, open] of gateSample(Object.entries(ON_MARIADB))) {
    const { url, query } = await server.database();
    const address = { ...loginOf(url), socketPath: `${server.process.folder}/socket` };
    const disconnect = async (): Promise<void> => {
      const sessions = await query(
        "select id from information_schema.processlist where db = database() and id <> connection_id()",
      );
      // A session may have ended since it was listed.
      for (const { id } of sessions) await query(`kill ${id}`).catch(() => undefined);
    };
    await t.test(name, async (t) => check(t, await open(address), query, disconnect));
  }
  await t.test("TypeORM is refused, because this version does not report its queries", async (t) => {
    const { user, database } = loginOf((await server.database()).url);
    const address = { database, socketPath: `${server.process.folder}/socket` };
    const source = new (load("typeorm").DataSource)({ type: "mysql", ...address, username: user });
    const plain = (await ON_MARIADB.mysql2?.({ ...address, user })) as Library;
    t.teardown(() => Promise.all([source.destroy(), plain.close()]));
    await using app = await defaultDeadlines.join({ db: plain.adapter });
    const sending = (await source.initialize()).transaction((transaction: object) =>
      app.send("mails", 0, { transaction }),
    );
    await t.rejects(sending, { code: "invalid", message: /TypeORM without query events.*0\.3\.18/ });
  });
});

for (const [name, open] of Object.entries(EMBEDDED)) {
  t.test(name, { skip: NO_LIBRARIES || skipUnlessChosen(name.includes("pglite") ? "pglite" : "sqlite") }, async (t) => {
    const library = await open(`${temporaryFolder(t)}/shop.db`);
    await check(t, library, library.query);
  });
}

function loginOf(url: string): { user: string; database: string } {
  const { username, pathname } = new URL(url);
  return { user: username, database: pathname.slice(1) };
}
