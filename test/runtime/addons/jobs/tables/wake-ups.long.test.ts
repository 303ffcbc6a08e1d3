/** Other processes are notified of a job when the application's transaction has committed: not before, and only once. */

import { setTimeout as sleep } from "node:timers/promises";
import { Client, Pool } from "pg";
import { until } from "../../../../../cli/terminal/polling.js";
import { call } from "../../../../../runtime/addons/databases/library-objects.js";
import { postgres, type Store } from "../../../../../runtime/client.js";
import { type Client as Application, HAS_LIBRARIES, type Library } from "../../../../combinations/client.js";
import { ORMS } from "../../../../combinations/orm-clients.js";
import * as clients from "../../../../combinations/postgres-clients.js";
import { join } from "../../../../fixture.js";
import { skipWithout } from "../../../../requirements.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { type Test, t } from "../../../../tap.js";

const LIBRARIES: Record<string, Library> = {
  pg: clients.pgClient,
  Prisma: clients.prismaClient,
  Drizzle: clients.drizzleOverPgClient,
  Kysely: clients.kyselyClient,
  Sequelize: ORMS["Sequelize over pg"].open,
  Knex: clients.knexClient,
  TypeORM: clients.typeormClient,
};
const UNDO = new Error("roll back");
const skip = NO_POSTGRES || skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);

/** The result resolves with the queues that were announced since its last call. Notifications arrive in order, so a marker ends the list. */
async function listen(t: Test, { options }: PostgresServer, app: Store): Promise<() => Promise<string[]>> {
  const listener = new Client(options);
  const heard: string[] = [];
  listener.on("notification", ({ payload = "" }) =>
    heard.push(...payload.replaceAll("ready:", "").split(" ").slice(1)),
  );
  await listener.connect();
  t.teardown(() => listener.end());
  await listener.query("listen ayes_jobs");
  const announced = async (): Promise<string[]> => {
    // A notification that should not come gets this time.
    await sleep(50);
    await app.send("marker", 0);
    await until("the marker is announced", () => heard.includes("marker"));
    return heard.splice(0).filter((queue) => queue !== "marker");
  };
  await announced();
  return announced;
}

t.test("PostgreSQL", { skip }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  const open = async (t: Test, library: Library) => {
    const client = (await library({ address: server.options, decides: true, connections: 3 })) as Application;
    const app = await join({ db: client.store() }, { aborts: "throw", log: () => undefined });
    t.teardown(() => app.close().then(() => client.close()));
    const begin = async (work: (transaction: object) => Promise<void>) => client.begin?.(work);
    return { app, client, begin, announced: await listen(t, server, app) };
  };

  for (const [name, library] of Object.entries(LIBRARIES)) {
    await t.test(name, async (t) => {
      const { app, client, begin, announced } = await open(t, library);
      await begin(async (transaction) => {
        for (const queue of ["a", "b", "a"]) await app.send(queue, 0, { transaction });
        for (const text of ["savepoint mine", "rollback to savepoint mine"]) await client.run(transaction, text);
        await begin(async (other) => void (await app.send("other", 0, { transaction: other })));
        t.same(await announced(), ["other"], "only the transaction that has committed is announced");
      });
      t.same(await announced(), ["a", "b"]);
      const undone = begin((transaction) => app.send("undone", 0, { transaction }).then(() => Promise.reject(UNDO)));
      await t.rejects(undone, { message: UNDO.message });
      await begin(async (transaction) => void (await client.run(transaction, "select 1")));
      t.same(await announced(), [], "neither a rollback nor the next commit is announced");
    });
  }

  await t.test("a nested transaction of Prisma ends with the outer one", async (t) => {
    const { app, begin, announced } = await open(t, clients.prismaClient);
    await begin(async (outer) => {
      await call(outer, "$transaction", (transaction: object) => app.send("nested", 0, { transaction }));
      await t.rejects(Promise.resolve(call(outer, "$transaction", () => Promise.reject(UNDO))), {
        message: UNDO.message,
      });
      t.same(await announced(), []);
    });
    t.same(await announced(), ["nested"]);
  });

  await t.test("postgres.js hides its commit, so the job is announced several times", async (t) => {
    const { app, begin, announced } = await open(t, clients.postgresJsClient);
    await begin(async (transaction) => void (await app.send("q", 0, { transaction })));
    await until("the job is announced", async () => (await announced()).includes("q"));
  });

  await t.test("a client of pg chains, fails and prepares its transactions", async (t) => {
    const pool = new Pool(server.options);
    const app = await join({ db: postgres(pool, { decides: true }) }, { aborts: "throw" });
    const transaction = await pool.connect();
    t.teardown(() =>
      app
        .close()
        .then(() => transaction.release())
        .then(() => pool.end()),
    );
    const announced = await listen(t, server, app);
    await transaction.query("begin");
    await app.send("chained", 0, { transaction });
    await transaction.query("commit and chain");
    t.same(await announced(), ["chained"]);
    await app.send("failed", 0, { transaction });
    await t.rejects(transaction.query("select 1 / 0"), { code: "22012" });
    for (const text of ["commit", "begin", "commit", "begin"]) await transaction.query(text);
    t.same(await announced(), []);
    await app.send("prepared", 0, { transaction });
    await transaction.query("prepare transaction 'mine'");
    await transaction.query("commit prepared 'mine'");
    await until("the job is announced", async () => (await announced()).includes("prepared"));
    t.match(await app.queue("prepared").counts(), { ready: 1 });
  });

  await t.test("a script that closes right after its commit has announced the job", async (t) => {
    const { announced } = await open(t, clients.pgClient);
    const pool = new Pool(server.options);
    const script = await join({ db: postgres(pool, { decides: true }) }, { aborts: "throw" });
    const transaction = await pool.connect();
    await transaction.query("begin");
    await script.send("last", 0, { transaction });
    await transaction.query("commit");
    transaction.release();
    await script.close();
    await pool.end();
    t.same(await announced(), ["last"]);
  });
});
