/** Parallel sends share their commits, also with ids. A job that is refused or has to wait does not take the others along. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import type { DecidingAdapter } from "../../../../../runtime/addons/databases/adapter.js";
import { type CustomParticipant, postgres, type ReturningStore, sqlite } from "../../../../../runtime/client.js";
import { defaultDeadlines } from "../../../../fixture.js";
import { gateSample } from "../../../../sample.js";
import { type Database, type Handle, SKIP, sampledKinds, startSqlServer } from "../../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";
import { begin, drained, numbers } from "./scene.js";

type App = Pick<ReturningStore, "send" | "queue">;

async function appOn(t: Test, database: Database, pool: object = {}): Promise<App> {
  const app = await defaultDeadlines.join({ db: database.store(pool, true) }, { log: () => undefined });
  t.teardown(() => app.close());
  await app.send("setup", 0);
  return app;
}

/** The last 100 sends repeat ids of the same batch and of an earlier batch. */
async function checkSharing(t: Test, app: App): Promise<void> {
  const ids = [...numbers(1100), ...numbers(100).map((number) => 950 + number)];
  const results = await Promise.all(ids.map((id, data) => app.send("shared", data, { id: `id ${id}` })));
  t.same([...new Set(results.map(({ outcome }) => outcome))], ["committed"]);
  t.equal(new Set(results.map(({ txn }) => txn)).size, 3, "there are three commits");
  t.match(await app.queue("shared").counts(), { ready: 1100 });
  for (const id of [950, 1049]) t.match(await app.queue("shared").get(`id ${id}`), { data: id });
}

/** Each id is tried twice, in two queues. A plain send in the same batch takes one id first, and an earlier job has another. */
async function checkTries(t: Test, app: App): Promise<void> {
  await app.send("tried-0", 0, { id: "id 1" });
  const plain = app.send("tried-0", 0, { id: "id 2" });
  const tries = numbers(120).map((n) => app.queue(`tried-${n % 2}`).trySend(n, { id: `id ${(n >> 1) % 30}` }));
  const results = await Promise.all(tries);
  t.same([...new Set(results.map(({ txn }) => txn))], [(await plain).txn], "there is one commit");
  t.same(
    numbers(120).filter((n) => Reflect.get(results[n] ?? {}, "value") !== undefined),
    numbers(60).filter((n) => n !== 2 && n !== 4),
  );
}

/** The table refuses the priority 7. */
async function checkRefusal(t: Test, app: App): Promise<void> {
  for (const queue of ["named", "unnamed"]) {
    const send = (data: number) =>
      app.send(queue, data, { priority: data === 7 ? 7 : 0, ...(queue === "named" && { id: `id ${data}` }) });
    const results = await Promise.allSettled(numbers(20).map(send));
    const isSent = results.map((result) => result.status === "fulfilled" && result.value.outcome === "committed");
    t.same(
      numbers(20).filter((data) => !isSent[data]),
      [7],
    );
    t.match(await app.queue(queue).counts(), { ready: 19 });
  }
}

for (const kind of gateSample(sampledKinds("MariaDB"), { first: 1, outerStride: 2 })) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);
    const database = await server.database();
    const app = await appOn(t, database);
    await t.test("they share commits", (t) => checkSharing(t, app));
    await t.test("each trySend in a batch learns whether it has got its id", (t) => checkTries(t, app));

    await t.test("only the send waits whose id an open transaction has sent", async (t) => {
      const transaction = await begin(t, database);
      await app.send("held", "theirs", { id: "held", transaction });
      const waiting = app.send("held", "duplicate", { id: "held" });
      // A send that waits in InnoDB also blocks the gap before its id, so these ids come later in the index.
      const others = await Promise.all(["x", "y"].map((id) => app.send("held", id, { id })));
      t.match(others, [{ outcome: "committed" }, { outcome: "committed" }]);
      await transaction.query("commit");
      t.match(await waiting, { outcome: "committed" });
      t.same((await drained(app.queue("held"))).sort(), ["theirs", "x", "y"]);
    });

    await t.test(
      "the clean-up of decisions, which can block commits, does not wait for an open transaction",
      async (t) => {
        const small = await server.database();
        const sender = await appOn(t, small);
        const txns: string[] = [];
        for (const data of numbers(8)) txns.push(String((await sender.send("q", data)).txn));
        const transaction = await begin(t, small);
        await sender.send("q", 0, { transaction });
        const decider = small.store({}, true) as CustomParticipant<Handle> & Pick<DecidingAdapter<Handle>, "forget">;
        // The plan of a DELETE depends on how many of its rows are left, and another process may have removed some.
        for (const count of [3, 7, 8, 8]) await decider.forget(txns.slice(0, count));
        t.same(await small.query(`select txn from ayes_decisions where txn in ('${txns.join("', '")}')`), []);
        await transaction.query("commit");
      },
    );

    await t.test("a connection gets its lock timeout back", async (t) => {
      const pool = kind === "PostgreSQL" ? { max: 1 } : { connectionLimit: 1 };
      await using single = await defaultDeadlines.join({ db: database.store(pool, true) }, { aborts: "throw" });
      const setting = kind === "PostgreSQL" ? "current_setting('lock_timeout')" : "@@innodb_lock_wait_timeout";
      const read = () =>
        single.transaction(async (tx) => {
          const answer = Object(await (await tx.join("db")).query(`select ${setting} as timeout`));
          return Number.parseFloat((answer.rows ?? answer[0])[0].timeout);
        });
      await Promise.all(["a", "b"].map((id) => single.send("timeouts", 0, { id })));
      t.notMatch(String(await read()), /^(?:1|200)$/);
    });

    await t.test("only the job fails that the table refuses", async (t) => {
      await database.query("alter table ayes_jobs add constraint refused check (priority <> 7)");
      await checkRefusal(t, app);
    });

    if (kind !== "PostgreSQL") return;
    await t.test("a batch that waits for an open transaction does not make it the victim of a deadlock", async (t) => {
      const transaction = await begin(t, database);
      await app.send("crossed", 0, { id: "a", transaction });
      const batch = Promise.all(["b", "a"].map((id) => app.send("crossed", 0, { id })));
      // A session checks for a deadlock only once, after a second. The next session that waits would find it.
      await sleep(1200);
      await app.send("crossed", 0, { id: "b", transaction });
      await transaction.query("commit");
      t.match(await batch, [{ outcome: "committed" }, { outcome: "committed" }]);
      t.match(await app.queue("crossed").counts(), { ready: 2 });
    });

    await t.test("a burst leaves most of the pool to the application", async (t) => {
      const pool = new Pool({ connectionString: database.url });
      const sender = await defaultDeadlines.join(
        { db: postgres(pool, { decides: true }) },
        { aborts: "throw", log: () => undefined },
      );
      t.teardown(() => sender.close().then(() => pool.end()));
      let mostWaiting = 0;
      let mostBusy = 0;
      pool.on("release", () => {
        mostWaiting = Math.max(mostWaiting, pool.waitingCount);
        mostBusy = Math.max(mostBusy, pool.totalCount - pool.idleCount);
      });
      for (const hasId of [true, false])
        await Promise.all(numbers(6000).map((data) => sender.send("burst", data, hasId ? { id: `id ${data}` } : {})));
      t.ok(mostBusy + mostWaiting < 10, `${mostBusy} connections were busy, and ${mostWaiting} were requested`);
      t.match(await sender.queue("burst").counts(), { ready: 12_000 });
    });
  });
}

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  const file = `${temporaryFolder(t)}/shop.db`;
  await using app = await defaultDeadlines.join({ db: sqlite(() => openSqlite(file)) }, { log: () => undefined });
  await app.send("setup", 0);
  await checkSharing(t, app);
  await checkTries(t, app);
  const other = openSqlite(file);
  other.exec(
    "create trigger refusing before insert on ayes_jobs when new.priority = 7 begin select raise(abort, 'refused'); end",
  );
  other.close();
  await checkRefusal(t, app);
});
