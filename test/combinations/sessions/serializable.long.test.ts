/** Unrelated serializable transactions of PostgreSQL do not keep failing each other, and related ones still conflict. */

import { deferred } from "../../../runtime/async/deferred.js";
import { join } from "../../fixture.js";
import { repeatedAfterStalls } from "../../limits.js";
import { NO_LIBRARIES } from "../../oldest/libraries.js";
import { gateSample, sample } from "../../sample.js";
import { SKIP } from "../../servers/sql-servers.js";
import { type Test, t } from "../../tap.js";
import { createDatabase, type Settings } from "../provisioning.js";
import { ignore, insert, servers } from "./shared-pool-scene.js";
import { latest, type Untyped } from "./shared-pools.js";

const CLIENTS = 8;
const SERIALIZABLE = { isolation: "serializable" };
const skip = NO_LIBRARIES || SKIP.PostgreSQL;
t.teardown(() => servers.stop());

async function start(t: Test, library: string, more: Partial<Settings> = {}) {
  const owner = await createDatabase(servers, { side: "first", database: "PostgreSQL", role: "prepares", ...more });
  const pool = await latest(library).open(owner.address, 2 * CLIENTS);
  const app: Untyped = await join({ db: pool.adapter }, { aborts: "throw", log: ignore });
  t.teardown(async () => {
    await app.close();
    await pool.close();
    await owner.close();
  });
  await Promise.all([app.put("settings", 1), app.send("others", 0)]);
  // With statistics, the planner would scan such small tables.
  await owner.query("analyze");
  return { app, pool, owner };
}

/** The first runs of all clients wait for each other in `meet`, so that they are concurrent on any machine. */
function meeting(count: number) {
  const [runs, all] = [new Map<unknown, number>(), deferred()];
  const meet = (client: unknown): Promise<void> => {
    runs.set(client, (runs.get(client) ?? 0) + 1);
    if (runs.size === count) all.resolve();
    return all.promise;
  };
  return { meet, mostRuns: () => Math.max(...runs.values()) };
}

const clients = Array.from({ length: CLIENTS }, (_, client) => client);
const isFew = (runs: number) => runs <= 2;
const CASES: [library: string, settings?: Partial<Settings>][] = [
  ["pg"],
  ["pg", { defaultLevel: "serializable" }],
  ...sample(["postgres.js", "Drizzle over pg", "Kysely", "Knex", "TypeORM", "Prisma"], { stride: 3 }).map(
    (one): [string] => [one],
  ),
];

for (const [library, settings] of gateSample(CASES)) {
  t.test(`${library}${settings ? " with serializable as the default" : ""}`, { skip }, async (t) => {
    const { app, pool, owner } = await start(t, library, settings);
    const level = settings ? {} : SERIALIZABLE;
    let round = 0;

    const withKeyEach = async (): Promise<number> => {
      const { meet, mostRuns } = meeting(CLIENTS);
      const work = (key: string) => async (tx: Untyped) => {
        const db = await tx.join("db", level);
        const [{ value = 0 }] = await tx.read([key, "settings", "absent flag"]);
        await pool.run(db, insert(key));
        await meet(key);
        tx.put(key, value + 1);
      };
      round += 1;
      await Promise.all(clients.map((client) => app.transaction(work(`${round}/${client}`))));
      return mostRuns();
    };
    t.equal(await repeatedAfterStalls(withKeyEach, isFew), 2, "new keys share a page, which costs one retry");

    const asChildren = async (): Promise<number> => {
      const { meet, mostRuns } = meeting(CLIENTS);
      round += 1;
      const [children, parents] = [app.queue(`children-${round}`), app.queue(`parents-${round}`)];
      const work = (job: Untyped) => async (tx: Untyped) => {
        await pool.run(await tx.join("db", level), insert(`${round}/${job.data}`));
        await meet(job.data);
      };
      await using _children = children.work((job: Untyped) => job.transaction(work(job)), { concurrency: CLIENTS });
      await using _parents = parents.work((job: Untyped) =>
        Promise.all(clients.map((one) => job.child(`${one}`, children, one))),
      );
      await parents.result(await parents.send(null));
      return mostRuns();
    };
    t.ok(isFew(await repeatedAfterStalls(asChildren, isFew)), "no child of a saga runs more than twice");
    t.equal((await owner.query("select from orders")).length, round * CLIENTS);
  });
}

t.test(
  "a read locks neither a whole table nor the change feed, and leaves the planner's setting",
  { skip },
  async (t) => {
    const { app, owner } = await start(t, "pg");
    await owner.query(`create function note() returns trigger language plpgsql as $$
      begin insert into deliveries select new.id where current_setting('enable_seqscan') = 'on'; return null; end $$;
    create constraint trigger note after insert on orders initially deferred for each row execute function note()`);
    const seen = await app.transaction(async (tx: Untyped) => {
      const db = await tx.join("db", SERIALIZABLE);
      tx.put("settings", (await tx.get("settings")).value + 1);
      await db.query(insert("a"));
      const locks = await owner.query(`select relation::regclass::text || ' ' || locktype as name from pg_locks
      where mode = 'SIReadLock' and database = (select oid from pg_database where datname = current_database()) order by 1`);
      return [locks.map(({ name }) => name), (await db.query("show enable_seqscan")).rows];
    });
    t.same(seen, [["ayes_keys tuple", "ayes_keys_pkey page"], [{ enable_seqscan: "on" }]]);
    t.same(await owner.query("select id from deliveries"), [{ id: "a" }], "a deferred trigger has the setting too");
  },
);

t.test("a write skew between a row and a key is still found", { skip }, async (t) => {
  const { app, owner } = await start(t, "pg");
  const [hasRead, hasCommitted] = [deferred(), deferred()];
  const writingKey = app.transaction(async (tx: Untyped) => {
    const { rows } = await (await tx.join("db", SERIALIZABLE)).query("select from orders");
    hasRead.resolve();
    await hasCommitted.promise;
    if (rows.length === 0) tx.put("closed", true);
  });
  await hasRead.promise;
  await app.transaction(async (tx: Untyped) => {
    const { value: isClosed } = await tx.get("closed");
    const db = await tx.join("db", SERIALIZABLE);
    if (!isClosed) await db.query(insert("a"));
  });
  hasCommitted.resolve();
  await writingKey;
  t.same([(await owner.query("select from orders")).length, (await app.get("closed")).value], [1, undefined]);
});

t.test("a retry sees a key that others write while it waits for a lock", { skip }, async (t) => {
  const { app, pool } = await start(t, "pg");
  await using other: Untyped = await join({ db: pool.adapter }, { aborts: "throw", log: ignore });
  const fail = "do $$ begin raise 'read/write dependencies' using errcode = '40001'; end $$";
  let runs = 0;
  const work = async (tx: Untyped): Promise<void> => {
    runs += 1;
    // This write stands for the previous holder of the lock.
    await other.put("counter", 10 * runs);
    const db = await tx.join("db", SERIALIZABLE);
    await db.query("lock table orders");
    tx.put("counter", (await tx.get("counter")).value + 1);
    if (runs === 1) await db.query(fail);
  };
  await app.transaction(work, { maxAttempts: 5 });
  t.equal((await app.get("counter")).value, 31, "only the second run has fetched the key ahead of the lock");
});
