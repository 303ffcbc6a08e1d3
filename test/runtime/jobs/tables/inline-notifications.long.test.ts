/** On a server that cannot prepare transactions, the application's own commit notifies the workers, unless that could harm the commit. */

import { setTimeout as sleep } from "node:timers/promises";
import { Client, Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { join, postgres } from "../../../../runtime/client.js";
import { type Client as Application, HAS_LIBRARIES, type Library } from "../../../combinations/client.js";
import * as clients from "../../../combinations/postgres-clients.js";
import { skipWithout } from "../../../requirements.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";
import { takeWarning } from "../warnings.js";

const LIBRARIES: Record<string, Library> = {
  pg: clients.pgClient,
  "postgres.js": clients.postgresJsClient,
  Prisma: clients.prismaClient,
  Drizzle: clients.drizzleOverPgClient,
  Kysely: clients.kyselyClient,
  Knex: clients.knexClient,
  TypeORM: clients.typeormClient,
};
const NEEDED_FUNCTIONS = {
  usage: "pg_notification_queue_usage()",
  lock: "pg_try_advisory_xact_lock(integer, integer)",
  notify: "pg_notify(text, text)",
};
const UNDO = new Error("roll back");
const skip = NO_POSTGRES || skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);

/** Collects the announced queues, by whether the commit itself or a later statement has notified. */
async function listen(t: Test, { options }: Pick<PostgresServer, "options">) {
  const listener = new Client(options);
  const heard = { byCommit: [] as string[], afterwards: [] as string[] };
  listener.on("notification", ({ payload = "" }) => {
    const [sender, ...queues] = payload.replaceAll("ready:", "").split(" ");
    heard[sender === "-" ? "byCommit" : "afterwards"].push(...queues);
  });
  await listener.connect();
  t.teardown(() => listener.end());
  await listener.query("listen ayes_jobs");
  /** Notifications arrive in the order of their commits, so a marker ends the list. */
  const takeByCommit = async (): Promise<string[]> => {
    await listener.query("select pg_notify('ayes_jobs', '- marker')");
    await until("the marker arrives", () => heard.byCommit.includes("marker"));
    return heard.byCommit.splice(0).slice(0, -1);
  };
  return { takeByCommit, afterwards: heard.afterwards };
}

t.test("a default PostgreSQL", { skip }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  t.teardown(() => server.stop());

  for (const [name, library] of Object.entries(LIBRARIES)) {
    await t.test(name, async (t) => {
      const client = (await library({ address: server.options, decides: true, connections: 3 })) as Application;
      const app = await join({ db: client.store() }, { aborts: "throw", log: () => undefined });
      t.teardown(() => app.close().then(() => client.close()));
      const { takeByCommit, afterwards } = await listen(t, server);
      const begin = async (work: (transaction: object) => Promise<unknown>) =>
        client.begin?.(async (transaction) => void (await work(transaction)));
      /** Only a send that follows a pause notifies in its transaction. */
      const send = (queue: string, transaction: object) =>
        sleep(30).then(() => app.send(`${name}-${queue}`, 0, { transaction }));
      const isAnnouncedAfterwards = (queue: string) =>
        until(`${queue} is announced after its commit`, () => afterwards.includes(`${name}-${queue}`));
      await app.send("creates-the-tables", 0);

      await begin(async (transaction) => {
        await send("first", transaction);
        await begin((other) => send("second", other));
        await isAnnouncedAfterwards("second");
        t.same(await takeByCommit(), [], "only one open transaction has a notification");
      });
      t.same(await takeByCommit(), [`${name}-first`]);

      const undone = begin((transaction) => send("undone", transaction).then(() => Promise.reject(UNDO)));
      await t.rejects(undone, { message: UNDO.message });
      await begin(async (transaction) => {
        await client.run(transaction, "savepoint mine");
        await send("undone", transaction);
        await client.run(transaction, "rollback to savepoint mine");
        await send("kept", transaction);
      });
      t.same(await takeByCommit(), [`${name}-kept`], "a rollback takes the notification along");

      await begin(async (transaction) => {
        await client.run(transaction, "set local lock_timeout = 60000");
        await send("impatient", transaction);
      });
      await isAnnouncedAfterwards("impatient");
      t.same(await takeByCommit(), [], "a commit with a lock timeout does not wait for the lock of notifications");
      t.same(
        afterwards.filter((queue) => /-(?:first|undone|kept)$/.test(queue)),
        [],
        "no job is announced twice",
      );
    });
  }

  await t.test("a role that may not call a function for the notification still sends", async (t) => {
    const admin = new Pool(server.options);
    for (const text of ["role limited login", "database hardened owner limited"]) await admin.query(`create ${text}`);
    const options = { ...server.options, database: "hardened" };
    const [owner, pool] = [new Pool(options), new Pool({ ...options, user: "limited" })];
    t.teardown(() => Promise.all([admin.end(), owner.end(), pool.end()]));
    await using app = await join({ db: postgres(pool) }, { aborts: "throw", log: () => undefined });
    const { afterwards } = await listen(t, { options });
    await app.send("creates-the-tables", 0);
    const transaction = await pool.connect();
    t.teardown(() => transaction.release());
    for (const [queue, name] of Object.entries(NEEDED_FUNCTIONS)) {
      await owner.query(`revoke execute on function ${name} from public`);
      await sleep(30);
      await transaction.query("begin");
      await app.send(queue, 0, { transaction });
      await transaction.query("commit");
      t.match(await app.queue(queue).counts(), { ready: 1 }, name);
      if (queue === "notify") await takeWarning("other processes cannot be notified of new jobs");
      else await until(`${queue} is announced after its commit`, () => afterwards.includes(queue));
      await owner.query(`grant execute on function ${name} to public`);
    }
  });
});
