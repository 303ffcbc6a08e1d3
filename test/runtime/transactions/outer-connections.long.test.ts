/** A read through the store uses the connection of the transaction function, where that changes nothing for its queries. */

import { deferred } from "../../../runtime/async/deferred.js";
import { join } from "../../fixture.js";
import { type Database, KINDS, SKIP, startSqlServer } from "../../servers/sql-servers.js";
import { contains, type Test, t } from "../../tap.js";
import { type App, appOn } from "../addons/jobs/tables/scene.js";

/** The former holder of the lock has booked the last seat after the function's read through the store. */
async function checkLockAfterRead(t: Test, app: App, database: Database): Promise<void> {
  await database.query("create table shows (id integer)");
  await database.query("create table seats (id integer)");
  await database.query("insert into shows values (1)");
  let booking: Promise<unknown> | undefined;
  await app.transaction(async (tx) => {
    const db = await tx.join("db");
    await app.get("flags/gift/wrap");
    booking ??= database.query("insert into seats values (1)");
    await booking;
    await db.query("select id from shows for update");
    const answer = await db.query("select id from seats");
    const seats: unknown[] = Array.isArray(answer) ? answer[0] : Object(answer).rows;
    if (seats.length === 0) await db.query("insert into seats values (2)");
  });
  t.strictSame(
    (await database.query("select id from seats")).map(({ id }) => id),
    [1],
    "a query after a lock is up to date",
  );
}

for (const kind of KINDS) {
  t.test(`${kind}: a read through the store outdates no later query`, { skip: SKIP[kind] }, async (t) => {
    const database = await (await startSqlServer(t, kind)).database();
    await checkLockAfterRead(t, await appOn(t, database), database);
  });
}

t.test("PostgreSQL: a pool of one connection is enough", { skip: SKIP.PostgreSQL }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  const database = await server.database();
  const app = await appOn(t, database, { max: 1 });
  await app.put("flags/gift/wrap", true);
  await app.files.write("terms", "x".repeat(300_000));
  const seen = await app.transaction(async (tx) => {
    await (await tx.join("db")).query("select 1");
    tx.put("order", 1);
    return [
      (await app.get("flags/gift/wrap")).value,
      await app.keys("flags/"),
      (await app.collection("flags").scan()).entries.length,
      (await (await app.files.read("terms")).text()).length,
    ];
  });
  t.strictSame(seen, [true, ["flags/gift/wrap"], 1, 300_000]);
  const warnings: string[] = [];
  process.on("warning", ({ message }) => warnings.push(message));
  const parallel = await app.transaction(async (tx) => {
    await tx.join("db");
    return Promise.all([1, 2, 3, 4].map(async () => (await app.get("flags/gift/wrap")).value));
  });
  t.strictSame([parallel, warnings], [[true, true, true, true], []], "the driver does not warn of parallel reads");

  const roomy = await appOn(t, database);
  const afterFailure = await roomy.transaction(async (tx) => {
    const db = await tx.join("db");
    await db.query("savepoint risky");
    await db.query("select 1 / 0").catch(() => undefined);
    const { value } = await roomy.get("order");
    await db.query("rollback to risky");
    return value;
  });
  t.equal(afterFailure, 1, "the pool serves a read after a failed statement");
  let polls = 0;
  await roomy.transaction(async (tx) => {
    await tx.join("db", { isolation: "repeatable read" });
    polls = 0;
    while (!(await roomy.get("go")).value && ++polls < 3) await roomy.outside(() => roomy.put("go", true));
    if (polls === 3) t.fail("a read through the store is of the function's snapshot");
  });
  t.match(await roomy.get("go"), { value: true });
  const late = deferred<{ value: unknown }>();
  const failing = roomy.transaction(async (tx) => {
    await tx.join("db");
    roomy.get("order").then(late.resolve, late.reject);
    throw new Error("no stock");
  });
  await t.rejects(failing, { message: "no stock" });
  t.match(await late.promise, { value: 1 }, "a read outlasts its function");

  await using two = await join({ db: database.store({}, true), billing: (await server.database()).store({}, true) });
  const bill = (read: () => Promise<unknown>) => two.transaction((tx) => tx.join("billing").then(read));
  await t.rejects(
    bill(() => two.get("order")),
    { code: "invalid", message: /app\.get\(\).*app\.outside/ },
  );
  t.match(await bill(() => two.outside(() => two.get("order"))), { outcome: "committed", value: { value: 1 } });
  const writing = two.transaction((tx) => tx.join("billing").then(() => tx.put("order", 2)));
  await t.rejects(writing, { message: contains("only one database can decide") });
});
