/** A file of SQLite that decides for others, beside programs that know nothing of it. */

import { join as pathOf } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../../cli/terminal/polling.js";
import { type SqliteDatabase, sqlite } from "../../../../../runtime/client.js";
import { newId } from "../../../../../runtime/encoding/ids.js";
import { join } from "../../../../fixture.js";
import { NO_SQLITE, openSqlite } from "../../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";
import { PlainStore } from "../../../participants/memory-participant.js";

const skip = NO_SQLITE;

async function shopIn(t: Test) {
  const file = pathOf(temporaryFolder(t), "shop.db");
  const beside = openSqlite(file);
  beside.exec("create table orders (id text primary key, item text)");
  const stock = new PlainStore();
  const shop = await join({ orders: sqlite(() => openSqlite(file)), stock }, { aborts: "throw" });
  t.teardown(async () => {
    await shop.close();
    beside.close();
  });
  const ids = () => (beside.prepare("select id from orders order by id").all() as { id: string }[]).map(({ id }) => id);
  const sell = (id: string, work: (orders: SqliteDatabase) => unknown = () => undefined) =>
    shop.transaction(
      async (t) => {
        const orders = await t.join("orders");
        orders.prepare("insert into orders values (?, ?)").run(id, "tea");
        (await t.join("stock")).set(id, -1);
        await work(orders);
      },
      { maxAttempts: 1 },
    );
  return { file, beside, stock, shop, ids, sell };
}

t.test("pragmas of a transaction function affect neither its commit nor the next transaction", { skip }, async (t) => {
  const { shop, ids, sell, beside } = await shopIn(t);
  const pragmas = { query_only: 1, busy_timeout: 60_000, fullfsync: 0, locking_mode: "exclusive" };
  const valuesIn = (orders: SqliteDatabase): unknown[] =>
    Object.keys(pragmas).flatMap((name) => Object.values(Object(orders.prepare(`pragma ${name}`).all()[0])));
  await sell("1", (orders) => {
    for (const [name, value] of Object.entries(pragmas)) orders.exec(`pragma ${name} = ${value}`);
    t.same(valuesIn(orders), Object.values(pragmas), "they apply to the function");
  });
  t.same(await shop.transaction(async (tx) => valuesIn(await tx.join("orders"))), [0, 0, 1, "normal"]);
  beside.exec("insert into orders values ('2', 'tea')");
  t.same(ids(), ["1", "2"]);
});

t.test("it commits together with others, or not at all", { skip }, async (t) => {
  const { beside, stock, shop, ids, sell } = await shopIn(t);
  await sell("1");
  await t.rejects(sell("1"), { message: /UNIQUE constraint failed/ });
  const failure = sell("2", () => Promise.reject(new Error("changed my mind")));
  await t.rejects(failure, { message: "changed my mind" });
  t.same([ids(), [...stock.committed.keys()]], [["1"], ["1"]]);
  await Promise.all(["a", "b", "c", "d"].map((id) => sell(id)));
  await shop.transaction(async (t) => void (await t.join("orders")).exec("delete from orders where id = '1'"));
  t.same(ids(), ["a", "b", "c", "d"]);
  const kept = () => beside.prepare("select txn from ayes_decisions where said like 'committed%'").all();
  await until("its decisions are forgotten", () => kept().length === 0);
  beside.exec("create table parents (id text primary key)");
  beside.exec("create table children (of text references parents deferrable initially deferred)");
  const orphan = sell("e", (orders) =>
    orders.exec("pragma defer_foreign_keys = on; insert into children values ('x')"),
  );
  if (Object.values(Object(beside.prepare("pragma foreign_keys").get())).includes(1)) {
    await t.rejects(orphan, { code: "store-refused", message: /FOREIGN KEY/ }, "found at its commit");
    t.notOk(stock.committed.has("e"));
  } else await orphan;
  t.equal(stock.promises.size, 0);
});

t.test("a function cannot end the transaction of all stores", { skip }, async (t) => {
  const { stock, shop, ids, sell } = await shopIn(t);
  for (const end of ["commit", "select 1; END TRANSACTION", "rollback"]) {
    await t.rejects(
      sell("1", (orders) => orders.exec(end)),
      { code: "invalid", message: /is not allowed inside a transaction function/ },
    );
  }
  await sell("2", (orders) => {
    orders.exec("begin; insert into orders values ('3', 'x'); rollback; begin immediate; select 'commit'; commit");
    orders.exec("create trigger noted after insert on orders begin delete from orders where id = 'x'; end");
    orders.close();
  });
  t.same(ids(), ["2"], "its own transactions are savepoints");
  await t.test("nor by an error that undoes it", async (t) => {
    const undone = sell("4", (orders) => {
      t.throws(() => orders.exec("insert or rollback into orders values ('2', 'again')"), /UNIQUE constraint failed/);
      t.throws(() => orders.exec("insert into orders values ('5', 'alone')"), { code: "store-away" });
    });
    await t.rejects(undone, { message: /"orders": the transaction ended unexpectedly: UNIQUE constraint failed/ });
  });
  await t.test("nor write after its end", async (t) => {
    const kept: SqliteDatabase[] = [];
    await sell("6", (orders) => kept.push(orders));
    const [late] = kept;
    t.throws(() => late?.exec("delete from orders"), {
      code: "invalid",
      message: /was not sent, .* has already ended/,
    });
    const hasty = shop.transaction(async (t) => void t.join("orders"));
    await t.rejects(hasty, { code: "invalid", message: /Await every call of t\.join/ });
  });
  await t.test("nor keep it from committing", async () => {
    await sell("7", (orders) => Reflect.get(orders.prepare("select * from orders"), "iterate")?.call?.(orders));
  });
  t.same(ids(), ["2", "6", "7"]);
  t.same([...stock.committed.keys()], ["2", "6", "7"]);
});

t.test("other programs with the same file", { skip }, async (t) => {
  const { file, beside, stock, ids, sell } = await shopIn(t);
  beside.exec("pragma busy_timeout = 0");

  await t.test("write while it is busy all the time", async (t) => {
    const end = { isNear: false };
    const load = Promise.all(
      [1, 2, 3].map(async (client) => {
        for (let count = 0; !end.isNear; count += 1) await sell(`${client}-${count}`, () => sleep(5));
      }),
    );
    let tries = 0;
    // SQLite itself tries each 100 ms, and most programs give up after 5 s.
    await until("it has written", async () => {
      tries += 1;
      await sleep(100);
      return writes(beside, "insert into orders values ('beside', 'x')");
    });
    end.isNear = true;
    await load;
    t.ok(tries < 50, `it took ${tries} tries`);
    t.ok(ids().includes("beside"));
  });

  await t.test("keep it waiting, and end what it has left", async (t) => {
    beside.exec("begin immediate");
    const waiting = sell("late");
    await sleep(100);
    beside.exec("commit");
    await waiting;

    const [committed, left] = [newId(), newId()];
    const scope = (beside.prepare("select said from ayes_decisions where txn = 'scope'").get() as { said: string })
      .said;
    for (const txn of [committed, left]) {
      stock.promises.set(txn, { scope, txn, store: "stock", since: 0, isHeld: true, writes: new Map([[txn, 1]]) });
    }
    beside.exec(`insert into ayes_decisions values ('${committed}', 'committed stock')`);
    for (const promised of stock.promises.values()) promised.isHeld = false;
    await using other = await join({ orders: sqlite(() => openSqlite(file)), stock });
    await until("both are ended", () => stock.promises.size === 0);
    t.same([stock.committed.has(committed), stock.committed.has(left)], [true, false]);
    t.same(await other.doubt.list(), []);
  });
});

t.test("what is no file is refused", async (t) => {
  const wrong = { prepare: () => undefined } as never;
  t.throws(() => sqlite(wrong), { code: "invalid", message: /takes a file path.*its own connection/ });
  t.throws(() => sqlite(":memory:"), { code: "invalid", message: /does not survive a crash/ });
  t.throws(() => sqlite(7 as never), { code: "invalid", message: /not 7/ });
  const nowhere = sqlite(pathOf(temporaryFolder(t), "no", "folder", "shop.db"));
  await t.rejects(join({ nowhere }), { code: "invalid", message: /database "nowhere"/ });
});

function writes(db: SqliteDatabase, text: string): boolean {
  try {
    db.exec(text);
    return true;
  } catch {
    return false;
  }
}
