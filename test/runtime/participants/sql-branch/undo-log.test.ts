/** A rollback to a savepoint undoes the jobs, keys, files and callbacks of `t` since that savepoint. The libraries are in test/examples/projects/orms. */

import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { StoreTransaction } from "../../../../runtime/client.js";
import { join, open } from "../../../fixture.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { startSqlServer } from "../../../servers/sql-servers.js";
import { t } from "../../../tap.js";
import { appOn, drained } from "../../addons/jobs/tables/scene.js";

/** A number writes a row, two keys and a file, and adds a job and a callback, and a text is a statement. */
const SCRIPTS: readonly (readonly (string | number)[])[] = [
  ["begin", 1, "rollback"],
  [1, "begin", 2, "begin", 3, "commit", "rollback", 4, "begin", 5, "commit"],
  ['SAVEPOINT "a"', 1, "rollback /* ; */ work to A;", 2, "rollback to savepoint a", 3, "select '; rollback to a'"],
  ["savepoint a", 1, "savepoint a", 2, "release a", "rollback to a", 3],
  ["savepoint a", 1, "savepoint a", 2, "select 1 / 0", "release a", "rollback to a", 3],
];

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  const database = await server.database();
  const app = await appOn(t, database);
  await database.query("create table notes (number integer)");
  for (const script of SCRIPTS) {
    const called: number[] = [];
    await app.transaction(async (tx) => {
      tx.put("last", 0);
      tx.put("sum", 0);
      await tx.clear({ prefix: "notes/" });
      await tx.files.write("last", "0");
      const db = await tx.join("db");
      for (const step of script) {
        if (typeof step === "number") {
          tx.send("q", step);
          tx.put("last", step);
          tx.add("sum", step);
          tx.put(`notes/${step}`, step);
          tx.afterCommit(() => called.push(step));
          await tx.files.write("last", String(step));
        }
        await db.query(typeof step === "number" ? `insert into notes values (${step})` : step).catch(() => undefined);
      }
    });
    const rows = await database.query("delete from notes returning number");
    const kept = rows.map(({ number }) => number as number).sort();
    const notes = (await app.scan({ prefix: "notes/" })).entries.map(({ value }) => value);
    t.strictSame([await drained(app.queue("q")), notes, called], [kept, kept, kept], script.join(", "));
    const [last, sum] = [kept.at(-1) ?? 0, kept.reduce((sum, number) => sum + number, 0)];
    t.match(await app.read(["last", "sum"]), [{ value: last }, { value: sum }]);
    t.equal(await (await app.files.read("last")).text(), String(last));
  }

  // The transaction waits for the job's schema after the function has returned.
  const late = () =>
    app.transaction(
      async (tx) => {
        const db = await tx.join("db");
        const validate = () => sleep(100).then(() => db.query("rollback to late").then(() => ({ value: null })));
        tx.send(app.queue("late", { "~standard": { version: 1, vendor: "test", validate } }), null);
        tx.add("runs", 1);
        await db.query("savepoint late");
      },
      { id: "once" },
    );
  await late().then(late);
  t.match(await app.get("runs"), { value: 1 }, "a rollback after the function's return spares the record of its id");

  const inParallel = (
    sibling: (tx: StoreTransaction) => unknown,
    inside: (tx: StoreTransaction) => unknown,
    end = "rollback",
  ) =>
    app.transaction(async (tx) => {
      const db = await tx.join("db");
      const nested = async () => {
        await db.query("begin");
        const inner = inside(tx);
        await db.query(end);
        await inner;
      };
      await Promise.all([nested(), sibling(tx)]);
    });
  const nothing = () => undefined;
  const slowly = (tx: StoreTransaction) => tx.collection("next").update("to", () => sleep(200, 1));
  const ambiguous = { code: "invalid", message: /in parallel/ };
  await t.rejects(inParallel(slowly, nothing), ambiguous, "an update next to the savepoint");
  await t.rejects(
    inParallel((tx) => tx.put("next/to", 1), nothing),
    ambiguous,
    "a put next to it",
  );
  await t.rejects(inParallel(nothing, slowly), ambiguous, "an update that outlasts it");
  await inParallel((tx) => tx.get("next/to"), nothing);
  t.match(await app.get("next/to"), { value: undefined });
  await inParallel(slowly, nothing, "commit");
  t.match(await app.get("next/to"), { value: 1 });

  const stores = { db: database.store({}, true), other: (await server.database()).store() };
  await using both = await join(stores, { aborts: "throw" });
  await both.send("q", "kept", { id: "kept" });
  const cancelInSavepoint = (joinsOther: boolean) =>
    both.transaction(async (tx) => {
      const db = await tx.join("db");
      if (joinsOther) await tx.join("other");
      await db.query("begin");
      tx.cancel("q", "kept");
      await db.query("rollback");
    });
  await cancelInSavepoint(false);
  await t.rejects(cancelInSavepoint(true), { code: "invalid", message: /only one of the transaction's databases/ });
  t.strictSame(await drained(app.queue("q")), ["kept"]);
  const putInSavepoint = both.transaction(async (tx) => {
    const [db] = [await tx.join("db"), await tx.join("other")];
    await db.query("begin");
    tx.put("ambiguous", 1);
    await db.query("rollback");
  });
  await t.rejects(putInSavepoint, { code: "invalid", message: /only one of the transaction's databases/ });

  await using cluster = await open({ temporary: true, replicas: 1, stores: { db: (await server.database()).store() } });
  const dir = t.testdir({ "kept.txt": "old" });
  await cluster.folders.attach("site", dir);
  const result = await cluster.transaction(async (tx) => {
    const [db, site] = [await tx.join("db"), tx.folder("site")];
    await site.write("before.txt", "before");
    await db.query("begin");
    tx.put("gift", 1);
    await Promise.all([
      site.write("before.txt", "inside"),
      site.write("inside.txt", "inside"),
      site.delete("kept.txt"),
    ]);
    await db.query("rollback");
    return (await tx.get("gift")).value;
  });
  t.match(result, { outcome: "committed", value: undefined });
  t.match(await cluster.get("gift"), { value: undefined });
  t.same(
    readdirSync(dir).filter((name) => name.endsWith(".txt")),
    ["before.txt", "kept.txt"],
  );
  t.equal(readFileSync(`${dir}/before.txt`, "utf8"), "before");
});
