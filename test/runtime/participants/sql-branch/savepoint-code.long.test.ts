/** A rollback to a savepoint never drops the write of parallel code, and never refuses the code of the savepoint itself. */

import { setTimeout as sleep } from "node:timers/promises";
import { deferred } from "../../../../runtime/async/deferred.js";
import { type StoreTransaction, sqlite } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { type Handle, KINDS, SKIP, startSqlServer } from "../../../servers/sql-servers.js";
import { type Test, t } from "../../../tap.js";
import { type App, appOn } from "../../addons/jobs/tables/scene.js";

type Run = (text: string) => Promise<unknown>;
const PARALLEL = { code: "invalid", message: /in parallel/ };

async function checkSavepoints(t: Test, app: App, runOn: (db: Handle) => Run): Promise<void> {
  const inFunction = (work: (tx: StoreTransaction, run: Run) => Promise<unknown>) =>
    app.transaction(async (tx) => void (await work(tx, runOn(await tx.join("db")))));
  await app.put("receipt", "none");
  /** The parallel code is woken by a timer, while the code of the savepoint waits. */
  const inParallel = (write: (tx: StoreTransaction, run: Run) => unknown, end: string, startsFirst: boolean) =>
    inFunction((tx, run) => {
      const [answer, written] = [deferred(), deferred()];
      const pay = async () => {
        await answer.promise;
        await write(tx, run);
        written.resolve();
      };
      const nested = async () => {
        await run("select 1");
        await run("savepoint coupon");
        setTimeout(answer.resolve);
        await written.promise;
        await run(`${end} savepoint coupon`);
      };
      return Promise.all(startsFirst ? [pay(), nested()] : [nested(), pay()]);
    });
  for (const startsFirst of [true, false]) {
    await t.rejects(
      inParallel((tx) => tx.put("receipt", "lost"), "rollback to", startsFirst),
      PARALLEL,
    );
    await t.rejects(
      inParallel((tx) => tx.send("mails", null), "rollback to", startsFirst),
      PARALLEL,
    );
    await t.rejects(
      inParallel((_, run) => run("insert into notes values (1)"), "rollback to", startsFirst),
      PARALLEL,
    );
    await inParallel((_, run) => run("select 1"), "rollback to", startsFirst);
    await inParallel((tx) => tx.put("receipt", startsFirst), "release", startsFirst);
    t.match(await app.get("receipt"), { value: startsFirst });
  }
  await checkOwnCode(t, app, runOn);
}

async function checkOwnCode(t: Test, app: App, runOn: (db: Handle) => Run): Promise<void> {
  await app.transaction(async (tx) => {
    const run = runOn(await tx.join("db"));
    const later = (text: string) => sleep(1).then(() => run(text));
    for (const id of [1, 2, 3]) {
      await later("savepoint item");
      await sleep(1);
      tx.put(`items/${id}`, id);
      await later("savepoint part");
      await Promise.all([later("insert into notes values (2)"), sleep(2).then(() => tx.add("parts", id))]);
      await later("release savepoint part");
      await tx.collection<number>("items").update(id, () => sleep(1, 10 * id));
      await later(id === 2 ? "rollback to savepoint item" : "release savepoint item");
    }
  });
  const kept = [{ value: 10 }, { value: undefined }, { value: 30 }, { value: 4 }];
  t.match(
    await app.read(["items/1", "items/2", "items/3", "parts"]),
    kept,
    "the code of a savepoint can wait for anything",
  );
}

for (const kind of KINDS) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const database = await (await startSqlServer(t, kind)).database();
    await database.query("create table notes (number integer)");
    await checkSavepoints(t, await appOn(t, database), (db) => (text) => db.query(text));
  });
}

t.test("SQLite", async (t) => {
  await using app = await join({ db: sqlite(`${t.testdir()}/app.db`) }, { aborts: "throw" });
  await app.transaction(async (tx) => void (await tx.join("db")).exec("create table notes (number integer)"));
  await checkSavepoints(t, app as never, (db) => async (text) => Object(db).exec(text));
});
