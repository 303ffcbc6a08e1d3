/** Keys stay right under the settings that a database or a pool can have, or they are refused by name. */

import { until } from "../../../../cli/terminal/polling.js";
import type { Transaction } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { t } from "../../../tap.js";
import { ODD_VALUES } from "../../api/odd-values.js";

const NAME = "𠮷田 😀 é \\u20ac";

/** What a function does after another process has deleted "takings" and put "note", and what these keys must be afterwards. */
const WRITES: [string, (t: Pick<Transaction, "add" | "del" | "get" | "put">) => unknown, unknown[]][] = [
  ["add", (t) => t.add("takings", 1), [1, "paid"]],
  ["del", (t) => t.del("note"), [undefined, undefined]],
  ["get", async (t) => t.put("takings", (await t.get("note")).value ?? "no note"), ["paid", "paid"]],
];

for (const kind of gateSample(sampledKinds("MariaDB"), { first: 1, outerStride: 2 })) {
  const isPostgres = kind === "PostgreSQL";
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);

    await t.test("keys commit in a database that only prepares", async (t) => {
      const [keys, orders] = [await server.database(), await server.database()];
      await using first = await join({ keys: keys.store() }, { aborts: "throw" });
      await first.put("price", 1);
      const stores = {
        keys: keys.store(isPostgres ? { max: 1 } : { connectionLimit: 1 }),
        orders: orders.store({}, true),
      };
      await using shop = await join(stores);
      const checks = [{ key: "price", is: "absent" }] as const;
      t.match(await shop.put("price", 3, { checks }), { why: { code: "check-failed" } });
      t.match(await shop.put("price", 2), { outcome: "committed" }, "the failed check has released the connection");
      const sale = await shop.transaction(async (t) => {
        await (await t.join("keys")).query("select 1");
        t.add("sold", 1);
      });
      t.match(sale, { outcome: "committed" });
      t.match(await first.read(["price", "sold"]), [{ value: 2 }, { value: 1 }]);
    });

    await t.test("a snapshot does not hide what others have committed", async (t) => {
      const database = await server.database();
      await using shop = await join({ db: database.store() }, { aborts: "throw" });
      await using other = await join({ db: database.store() }, { aborts: "throw" });
      await database.query("create table orders (id int)");
      await shop.put("takings", 0);
      // More than 100 keys are written by plain statements, without the stored function.
      for (const [isolation, more] of [
        ["repeatable read", 0],
        ["serializable", 0],
        ["repeatable read", 101],
      ] as const) {
        for (const [name, write, expected] of WRITES) {
          await shop.transact([
            { op: "put", key: "takings", value: 500 },
            { op: "del", key: "note" },
          ]);
          let paying: Promise<unknown> | undefined;
          await shop.transaction(async (t) => {
            await (await t.join("db", { isolation })).query("select * from orders");
            paying ??= other.transact([
              { op: "del", key: "takings" },
              { op: "put", key: "note", value: "paid" },
            ]);
            await paying;
            await write(t);
            for (const index of Array(more).keys()) t.put(["more", index], index);
          });
          const values = (await shop.read(["takings", "note"])).map(({ value }) => value);
          t.strictSame(values, expected, `${name} in ${isolation}, with ${more} more keys`);
        }
      }
    });

    await t.test("functions with different idempotency keys do not conflict", async (t) => {
      await using shop = await join({ db: (await server.database()).store() });
      await shop.put("open", true);
      const order = async (_: unknown, id: number) => {
        const { outcome, attempts } = await shop.transaction((t) => t.join("db").then(() => id), {
          id: `order ${id}`,
        });
        return `${outcome} in ${attempts}`;
      };
      t.same(new Set(await Promise.all(Array.from({ length: 60 }, order))), new Set(["committed in 1"]));
    });

    await t.test("texts do not depend on character sets", async (t) => {
      const encodings = isPostgres
        ? ["LATIN1", "WIN1251"].map((name) => `encoding '${name}' template template0`)
        : ["character set latin1"];
      for (const how of encodings) {
        const database = await server.database(how);
        await using shop = await join(
          { db: database.store(isPostgres ? {} : { charset: "utf8" }) },
          { aborts: "throw" },
        );
        const { position } = await shop.changes();
        const { txn } = await shop.put(NAME, { [NAME]: NAME }, { id: "order 😀" });
        const many = Array.from(
          { length: 101 },
          (_, index) => ({ op: "put", key: [NAME, index], value: NAME }) as const,
        );
        await shop.transact(many, { checks: [{ key: NAME, is: "equals", value: { [NAME]: NAME } }] });
        t.match(await shop.get(NAME), { value: { [NAME]: NAME }, version: txn }, how);
        t.equal((await shop.get([NAME, 7])).value, NAME);
        const { events } = await shop.changes({ since: position });
        t.match(events[0], { txn, changes: [{ key: NAME, value: { [NAME]: NAME } }] });
        t.equal(events[1]?.changes[0]?.value, NAME);
      }
    });

    await t.test("whatever a function throws reaches the caller", async (t) => {
      await using shop = await join({ db: (await server.database()).store() });
      for (const [name, { make }] of Object.entries(ODD_VALUES)) {
        const thrown = make();
        const failing = shop.transaction(
          async (t) => {
            await t.join("db");
            throw thrown;
          },
          { id: name },
        );
        t.ok(
          await failing.then(
            () => false,
            (error) => error === thrown,
          ),
          name,
        );
      }
    });

    await t.test("old changes are deleted without a pause", async (t) => {
      const database = await server.database();
      await using shop = await join({ db: database.store() }, { aborts: "throw" });
      await shop.put("a", 1);
      await database.query("update ayes_changes set made = 0");
      for (let doubling = 0; doubling < 17; doubling += 1) {
        await database.query("insert into ayes_changes (txn, changes, made) select '', '', 0 from ayes_changes");
      }
      // With a pause of five seconds after each 5,000 of these 260,000 changes, this would take over four minutes.
      const count = async () => Number((await database.query("select count(*) as n from ayes_changes"))[0]?.n);
      await t.resolves(until("the changes are deleted", async () => (await count()) <= 5000, 120_000));
    });

    await t.test("a read ends at its deadline when the pool is exhausted", async (t) => {
      const database = await server.database();
      await using shop = await join({ db: database.store(isPostgres ? { max: 1 } : { connectionLimit: 1 }) });
      await shop.put("a", 1);
      let release: (() => void) | undefined;
      const holding = shop.transaction(async (t) => {
        await t.join("db");
        await new Promise<void>((resolve) => {
          release = resolve;
        });
      });
      await until("the connection is taken", () => release !== undefined);
      await t.rejects(shop.get("a", { deadlineMs: 300 }), {
        code: "store-away",
        message: /"db" had no free connection/,
      });
      release?.();
      await holding;
    });
  });
}

t.test("type parsers of the application do not change our results", { skip: SKIP.PostgreSQL }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  const [one, other] = [await server.database(), await server.database()];
  const asText = { types: { getTypeParser: () => (text: string) => text } };
  const says: string[] = [];
  const stores = { one: one.store(asText, true), other: other.store(asText) };
  await using shop = await join(stores, { log: (entry) => says.push(entry.says) });
  t.notMatch(says.join(), /PGlite/);
  const ended = await shop.transaction(async (t) => {
    await (await t.join("other")).query("select set_config('ayes.txn', 'another', true)");
  });
  t.match(ended, { outcome: "aborted", why: { detail: /ended the transaction with its own COMMIT or ROLLBACK/ } });
});

t.test("a read of MariaDB's default level sees no uncommitted key", { skip: SKIP.MariaDB }, async (t) => {
  const database = await (await startSqlServer(t, "MariaDB", { transaction_isolation: "READ-UNCOMMITTED" })).database();
  await using shop = await join({ db: database.store() }, { aborts: "throw" });
  await shop.put("a", 1);
  await using writer = await join({ db: database.store() });
  await writer.transaction(async (writing) => {
    await (await writing.join("db")).query("update ayes_keys set value = '2'");
    t.equal((await shop.get("a")).value, 1);
    writing.abort("enough");
  });
});

t.test("MariaDB may chain transactions by default", { skip: SKIP.MariaDB }, async (t) => {
  const database = await (await startSqlServer(t, "MariaDB", { completion_type: "CHAIN" })).database();
  await using shop = await join({ db: database.store() }, { aborts: "throw" });
  for (const _ of [1, 2]) await shop.update<number>("a", (count = 0) => count + 1);
  t.equal((await shop.get("a")).value, 2);
});

t.test("databases that only speak the protocol cannot hold keys", async (t) => {
  await t.test("CockroachDB and YugabyteDB", { skip: SKIP.PostgreSQL }, async (t) => {
    const server = await startSqlServer(t, "PostgreSQL");
    const versions = { CockroachDB: "CockroachDB CCL v24.1.0", YugabyteDB: "PostgreSQL 15.2-YB-2.25.0.0-b0 on x86_64" };
    for (const [name, version] of Object.entries(versions)) {
      const database = await server.database();
      await database.query(`create function public.version() returns text language sql as $$ select '${version}' $$`);
      await using shop = await join({ db: database.store({ options: "-c search_path=public,pg_catalog" }) });
      await t.rejects(shop.put("a", 1), {
        code: "invalid",
        message: new RegExp(`^database "db": ${name} cannot hold keys or jobs, because`),
      });
      t.same(await database.query("select 1 from pg_tables where tablename = 'ayes_keys'"), []);
    }
  });
  await t.test("TiDB", { skip: SKIP.MariaDB }, async (t) => {
    const database = await (await startSqlServer(t, "MariaDB", { version: "8.0.11-TiDB-v8.1.0" })).database();
    await using shop = await join({ db: database.store() });
    await t.rejects(shop.send("mails", 1), {
      code: "invalid",
      message: /^database "db": TiDB cannot hold keys or jobs, because/,
    });
  });
});
