/** Collections as a TypeScript program uses them: typed without a cast, checked by a schema, inside and outside of transactions. */

import { z } from "zod";
import type { Cluster, ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { CollectionName, Schema } from "../../../runtime/api/collections.js";
import { connect, open, serve } from "../../fixture.js";
import { type Test, t } from "../../tap.js";

interface Order {
  item: string;
  count: number;
  note?: string;
}

const TEA: Order = { item: "tea", count: 2 };

async function shopOf(t: Test): Promise<Cluster> {
  const shop = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => shop.close());
  return shop;
}

t.test("an interface is stored and read without a cast", async (t) => {
  const shop = await shopOf(t);
  await shop.put("last", TEA);
  const { value } = await shop.get<Order>("last");
  const item: string | undefined = value?.item;
  t.equal(item, "tea");
  const count: number = await shop.update<number>("orders", (count = 0) => count + 1);
  t.equal(count, 1);
  // @ts-expect-error a date is no JSON
  await t.rejects(shop.collection<{ at: Date }>("events").put(1, { at: new Date() }), { code: "invalid" });
  // @ts-expect-error a date is no JSON
  await t.rejects(shop.put("last", { at: new Date() }), { code: "invalid" });
});

const NAMES: [CollectionName, (id: number) => unknown][] = [
  ["orders", (id) => `orders/${id}`],
  [["shop", "orders"], (id) => ["shop", "orders", id]],
];
for (const [name, keyOf] of NAMES) {
  t.test(`a collection named ${JSON.stringify(name)}`, async (t) => {
    const shop = await shopOf(t);
    const orders = shop.collection<Order>(name);
    const watch = orders.watch();
    await watch.started;
    for (const near of ["orders", "orders.old", "orders0", "ordersX/1"]) await shop.put(near, "of no collection");
    await shop.put(["shop", "orders", 1, "lines"], "below an order");
    await shop.put(["shop", "orderz", 1], "beside it");
    for (const id of [3, 1, 2]) await orders.put(id, { item: "tea", count: id });
    t.same(orders.key(1), keyOf(1));
    t.match(await orders.get(1), { key: keyOf(1), value: { item: "tea", count: 1 } });
    t.equal((await orders.get(9)).value, undefined);

    const changed: Order = await orders.update(1, (order = TEA) => ({ ...order, count: order.count + 10 }));
    t.equal(changed.count, 11);
    await orders.del(2);
    const first = await orders.scan({ limit: 1 });
    t.match(
      first.entries.map(({ id, value }) => [String(id), value.count]),
      [["1", 11]],
    );
    const all: [string, number][] = [];
    for await (const { id, value } of orders.scanAll({ limit: 1, reverse: true })) all.push([String(id), value.count]);
    t.same(all, [
      ["3", 3],
      ["1", 11],
    ]);
    const id = typeof name === "string" ? String : Number;
    t.match(await orders.scan({ start: id(2) }), { entries: [{ value: { count: 3 } }] });
    t.match((await orders.scan({ start: id(1), end: id(3) })).entries.length, 1);
    t.match((await orders.scan({ after: id(1) })).entries.length, 1);
    t.match((await orders.scan({ start: id(3), after: id(1) })).entries.length, 1, "a bound holds beside `after`");
    const foreign = { rest: { prefix: "shop" }, prefix: "shop" } as object;
    await t.rejects(orders.scan(foreign), { code: "invalid" }, "nobody leaves the collection by a query");

    const seen: unknown[] = [];
    for await (const { changes } of watch) {
      for (const { id, value } of changes) seen.push([String(id), value?.count]);
      if (seen.length === 5) break;
    }
    t.same(seen, [
      ["3", 3],
      ["1", 1],
      ["2", 2],
      ["1", 11],
      ["2", undefined],
    ]);
  });
}

t.test("a collection whose ids sort as text refuses a number as a bound", async (t) => {
  const shop = await shopOf(t);
  const orders = shop.collection<number>("orders");
  for (const id of [5, 59, 120, 1000]) await orders.put(id, id);
  const refusal = { code: "invalid", message: /"orders" orders its ids as text/ };
  for (const query of [{ start: 100 }, { start: "1", end: 0 }, { after: 5 }]) {
    await t.rejects(orders.scan(query), refusal);
    await t.rejects(orders.scanAll(query)[Symbol.asyncIterator]().next(), refusal);
    await t.rejects(orders.clear(query), refusal);
    for (const call of ["scan", "clear"] as const)
      await t.rejects(
        shop.transaction(async (t) => void (await t.collection(orders)[call](query))),
        refusal,
      );
  }
  t.equal(await orders.clear({ end: "5" }), 2);
});

t.test("in a transaction, several collections change together", async (t) => {
  const shop = await shopOf(t);
  const stock = shop.collection<number>("stock");
  await stock.put("tea", 3);
  const order = (id: number, { item, count }: Order) =>
    shop.transaction(async (t) => {
      const left = await t.collection(stock).update(item, (left = 0) => left - count);
      if (left < 0) return t.abort("sold out");
      const orders = t.collection<Order>("orders");
      orders.put(id, { item, count });
      t.afterCommit(() => told.push(id));
      return (await orders.scan()).entries.length;
    });
  const told: number[] = [];
  t.equal(await order(1, TEA), 1);
  await t.rejects(order(2, TEA), { code: "declined", message: /sold out/ });
  t.same(told, [1]);
  t.equal((await stock.get("tea")).value, 1);
  t.equal(await shop.count("orders/"), 1);
});

t.test("a schema checks what is written and read, and may change it", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const Product = z.object({ price: z.number().min(0), unit: z.string().default("piece") });
  const products = cluster.collection("products", Product);
  t.match(await products.put("tea", { price: 3 }), { outcome: "committed" });
  const { value } = await products.get("tea");
  const unit: string | undefined = value?.unit;
  t.equal(unit, "piece", "what the schema makes of it is kept");
  await t.rejects(products.put("tea", { price: -1 }), {
    code: "invalid",
    message: /the value of "products\/tea" does not match the schema: price: /,
  });
  await t.rejects(
    products.update("tea", () => ({ price: -1 })),
    { code: "invalid" },
  );
  await cluster.put("products/old", { cost: 3 });
  await t.rejects(products.get("old"), { code: "invalid", message: /products\/old.*price/ });
  await t.rejects(products.scan(), { code: "invalid" });
  await t.rejects(
    cluster.transaction(async (t) => t.collection(products).put("tea", { price: -2 })),
    { code: "invalid" },
  );
  t.match(await products.get("tea"), { value: { price: 3 } }, "nothing of it was written");

  const slow: Schema<number> = {
    "~standard": { version: 1, vendor: "test", validate: async (value) => ({ value: Math.abs(Number(value)) }) },
  };
  t.match(await cluster.collection("slow", slow).put("a", -4), { outcome: "committed" });
  t.equal((await cluster.get("slow/a")).value, 4);
  await t.rejects(
    cluster.transaction(async (t) => t.collection("slow", slow).put("a", 3)),
    { code: "invalid", message: /Use `update`/ },
  );
});

/** The same schema, with an answer that comes later. */
function later<Input, T>({ "~standard": standard }: Schema<Input, T>): Schema<Input, T> {
  return { "~standard": { ...standard, validate: async (value) => standard.validate(value) } };
}

for (const [kind, as] of Object.entries<typeof later>({ synchronous: (schema) => schema, asynchronous: later })) {
  t.test(`a write is refused if its ${kind} schema would not read it back`, async (t) => {
    const shop = await shopOf(t);
    const unstable = { change: z.number().transform((euros) => euros * 100), reject: z.number().transform(String) };
    for (const [fault, schema] of Object.entries<Schema<number, number | string>>(unstable)) {
      const prices = shop.collection("prices", as(schema));
      const refusal = { code: "invalid", message: new RegExp(`would ${fault} its own output.*prices/a.*not written`) };
      await t.rejects(prices.put("a", 2), refusal);
      await t.rejects(
        prices.update("a", () => 2),
        refusal,
      );
      const inside = shop.transaction((t) => t.collection(prices).put("a", 2));
      await t.rejects(inside, kind === "synchronous" ? refusal : { code: "invalid" });
    }
    t.equal(await shop.count("prices/"), 0);

    const Stable = z.object({
      id: z.string().default(() => String(Math.random())),
      name: z.string().trim().toLowerCase(),
      count: z.coerce.number(),
      at: z.coerce.date().transform((date) => date.toISOString()),
      note: z.string().optional(),
      photo: z.instanceof(Uint8Array),
    });
    const users = shop.collection("users", as(Stable));
    await users.put("a", { name: " Ann ", count: "2", at: new Date(0), note: undefined, photo: Uint8Array.of(1) });
    const { value } = await users.get("a");
    t.match(value, { name: "ann", count: 2, at: "1970-01-01T00:00:00.000Z", photo: Buffer.of(1) });
    await users.update("a", (user) => ({ ...(user as z.output<typeof Stable>), count: 3 }));
    t.strictSame((await users.get("a")).value, { ...value, count: 3 });
  });

  t.test(`an update keeps the fields that its ${kind} schema hides`, async (t) => {
    const shop = await shopOf(t);
    const User = z.object({
      note: z.string().optional(),
      home: z.object({ city: z.string() }),
      lines: z.array(z.object({ id: z.number().optional(), count: z.number() })),
    });
    const users = shop.collection("users", as(User));
    const lines = [
      { id: 1, count: 1, tax: 1 },
      { count: 2, tax: 2 },
      { count: 3, tax: 3 },
    ];
    await shop.put("users/a", { note: "old", phone: "555", home: { city: "Ulm", zip: 7 }, lines });
    const seen = { home: { city: "Bonn" }, lines: [{ count: 9 }, { count: 2 }, { id: 1, count: 5 }] };
    const changed = await users.update("a", (user) => {
      delete user?.note;
      return seen;
    });
    t.strictSame(changed, seen);
    t.strictSame((await shop.get("users/a")).value, {
      phone: "555",
      home: { city: "Bonn", zip: 7 },
      lines: [{ count: 9 }, { count: 2, tax: 2 }, { id: 1, count: 5, tax: 1 }],
    });
    await users.put("a", seen);
    t.strictSame((await shop.get("users/a")).value, seen, "put replaces the whole value");

    const Old = z.object({ amount: z.number() }).transform(({ amount }) => ({ count: amount }));
    await shop.put("orders/a", { amount: 1 });
    await shop
      .collection("orders", as(z.union([Old, z.object({ count: z.number() })])))
      .update("a", () => ({ count: 2 }));
    t.strictSame((await shop.get("orders/a")).value, { count: 2 }, "the output of a migration is stored alone");
  });
}

t.test("over a connection, with results in place of exceptions", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const client: ReturningCluster = await connect(serving.url);
  t.teardown(async () => {
    await client.close();
    await serving.close();
    await cluster.close();
  });
  const orders = client.collection<Order>("orders");
  t.match(await orders.put(1, TEA), { outcome: "committed" });
  t.match(await orders.update(1, (order = TEA) => ({ ...order, count: 5 })), {
    outcome: "committed",
    value: { count: 5 },
  });
  await cluster.constrain("orders/", { type: "object" });
  const result = await client.collection<number>("orders").put(1, 5);
  t.match(result, { outcome: "aborted", why: { code: "constraint" } });
});

t.test("wrong names, ids and schemas are refused", async (t) => {
  const shop = await shopOf(t);
  for (const wrong of ["", [], ["a", 1], 5, undefined]) {
    t.throws(() => shop.collection(wrong as string), { code: "invalid" }, `name ${JSON.stringify(wrong)}`);
  }
  t.throws(() => shop.collection("a", {} as Schema), { code: "invalid", message: /Standard Schema/ });
  for (const id of ["", Number.NaN, null, {}]) {
    await t.rejects(shop.collection("a").get(id as string), { code: "invalid" }, `id ${JSON.stringify(id)}`);
  }
  const dropped = shop.collection("orders");
  await t.rejects(dropped.put(1, undefined as never), { code: "invalid" });
});
