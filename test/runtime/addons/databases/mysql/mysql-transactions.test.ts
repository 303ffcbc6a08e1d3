/** Transactions over MariaDB and a cluster, or over two databases of which one decides. */

import { createPool as createMariadbPool } from "mariadb";
import { createPool as createCallbackPool } from "mysql2";
import { createPool, type Pool } from "mysql2/promise";
import { mysql } from "../../../../../runtime/client.js";
import { join, open } from "../../../../fixture.js";
import { MariadbServer, NO_MARIADB } from "../../../../servers/mariadb-server.js";
import { t } from "../../../../tap.js";

t.test("MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const setUp = createPool(server.options);
  const poolOf = async (database: string) => {
    await setUp.query(`create database ${database}`);
    const pool = createPool({ ...server.options, database });
    await pool.query("create table entries (name varchar(20) primary key) engine=innodb");
    return pool;
  };
  const [orders, stock] = [await poolOf("orders"), await poolOf("stock")];
  t.teardown(async () => {
    await Promise.all([setUp.end(), orders.end(), stock.end()]);
    await server.stop();
  });
  const entries = async (pool: Pool) =>
    ((await pool.query("select name from entries"))[0] as { name: string }[]).length;

  await t.test("commits with keys of a cluster, or not at all", async (t) => {
    const stores = { orders: mysql(orders), stock: mysql(stock) };
    const shop = await open({ temporary: true, replicas: 1, aborts: "throw", stores });
    const sell = (name: string, isPaid: boolean) =>
      shop.transaction(async (tx) => {
        await (await tx.join("orders")).query("insert into entries values (?)", [name]);
        await (await tx.join("stock")).query("insert into entries values (?)", [name]);
        tx.put(["sold", name], true);
        if (!isPaid) throw new Error("not paid");
      });
    await sell("tea", true);
    await t.rejects(sell("milk", false), { message: "not paid" });
    await t.rejects(sell("tea", true), { message: /Duplicate entry/ });
    t.same([await entries(orders), await entries(stock), (await shop.get(["sold", "milk"])).value], [1, 1, undefined]);
    t.same(await shop.doubt.list(), []);
    await shop.close();
  });

  await t.test("commits with another database that decides, and runs again after a deadlock", async (t) => {
    const both = await join({ orders: mysql(orders, { decides: true }), stock: mysql(stock) });
    const add = (first: string, second: string) =>
      both.transaction(async (tx) => {
        const [one, other] = [await tx.join("stock"), await tx.join("orders")];
        await one.query("insert ignore into entries values (?)", [first]);
        await one.query("insert ignore into entries values (?)", [second]);
        await other.query("insert ignore into entries values (?)", [first]);
      });
    const results = await Promise.all([add("a", "b"), add("b", "a"), add("a", "b"), add("b", "a")]);
    t.same(new Set(results.map(({ outcome }) => outcome)), new Set(["committed"]));
    t.same([await entries(orders), await entries(stock)], [3, 3]);
    t.same(await both.doubt.list(), []);
    await both.close();
  });

  await t.test("gives each driver's own connection", async (t) => {
    const [callbacks, connector] = [createCallbackPool(server.options), createMariadbPool(server.options)];
    const stores = { stock: mysql(callbacks), orders: mysql(connector) };
    const shop = await open({ temporary: true, replicas: 1, aborts: "throw", stores });
    await shop.transaction(async (tx) => {
      const connection = await tx.join("stock");
      await new Promise<void>((resolve, reject) => {
        connection.query("insert into stock.entries values ('x')", (error) => (error ? reject(error) : resolve()));
      });
      await (await tx.join("orders")).batch("insert into orders.entries values (?)", [["x"], ["y"]]);
    });
    t.same([await entries(orders), await entries(stock)], [5, 4]);
    await Promise.all([shop.close(), callbacks.promise().end(), connector.end()]);
  });
});
