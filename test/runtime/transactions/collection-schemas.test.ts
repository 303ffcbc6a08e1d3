/** What a collection stores if its schema hides fields of an array's elements, or reads a clock. */

import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

const app = await open({ temporary: true, replicas: 1, aborts: "throw" });
t.teardown(() => app.close());

const Item = z.object({ sku: z.string(), count: z.number() });
type Item = z.output<typeof Item>;
const TEA = { sku: "tea", count: 1, note: "for Bob" };
const MILK = { sku: "milk", count: 1, note: "cold" };

async function updated(
  stored: object[],
  change: (items: Item[]) => Item[],
  items: z.ZodType<Item[], Item[]> = z.array(Item),
) {
  await app.put("carts/ann", { items: stored as Item[] });
  const result = await app
    .collection("carts", z.object({ items }))
    .update("ann", (cart) => ({ items: change(cart?.items ?? []) }));
  if (result.items.some((item) => Reflect.ownKeys(item).length > 2))
    throw new Error("the result has more than the schema's fields");
  return (await app.get<{ items: unknown[] }>("carts/ann")).value?.items;
}

t.test("an element keeps its hidden fields, and no other element gets them", async (t) => {
  const raise = (items: Item[]) => items.map((item) => ({ ...item, count: 2 }));
  const raised = raise([TEA, MILK]);
  t.strictSame(await updated([TEA, MILK], raise), raised);
  t.strictSame(await updated([TEA, MILK], (items) => raise(items).reverse()), raised.toReversed());
  t.strictSame(await updated([TEA, MILK], (items) => items.map((item) => Object.assign(item, { count: 2 }))), raised);
  t.strictSame(await updated([TEA, MILK], raise, z.array(Item.readonly())), raised, "frozen elements");
  t.strictSame(await updated([TEA, MILK], (items) => structuredClone(items).reverse()), [MILK, TEA]);
  const sorted = z.array(Item).transform((items) => items.toSorted((one, other) => one.sku.localeCompare(other.sku)));
  t.strictSame(await updated([TEA, MILK], raise, sorted), raised.toReversed(), "the schema sorts");

  const [plain, cake] = [
    { sku: "tea", count: 1 },
    { sku: "cake", count: 1 },
  ];
  t.strictSame(await updated([TEA, plain], (items) => items.slice(1)), [plain], "an element that looks the same");
  t.strictSame(await updated([TEA], () => [cake]), [cake]);
  t.strictSame(
    await updated([TEA], ([tea]) => [{ ...(tea as Item), sku: "cake" }, tea as Item]),
    [cake, TEA],
    "a template",
  );
  t.strictSame(await updated([TEA], ([tea]) => [{ ...(tea as Item) }, tea as Item]), [plain, TEA], "a copy");
  const split = ([tea]: Item[]) => [
    { ...(tea as Item), count: 2 },
    { ...(tea as Item), sku: "cake", count: 3 },
  ];
  await t.rejects(updated([TEA], split), { code: "invalid", message: /cannot tell which keeps them/ });
  t.strictSame(await updated([plain, MILK], split), split([plain]), "an element without hidden fields can be split");
});

t.test("an element with an id, or without hidden fields, is what the schema has read", async (t) => {
  const without = (gone: object) => (items: Item[]) => items.filter((item) => !isDeepStrictEqual(item, gone));
  const cake = { sku: "cake", count: 1 };
  t.strictSame(await updated([TEA, cake], without(cake)), [TEA]);
  await app.put("lists/a", [
    { id: 1, note: "x" },
    { id: 2, note: "y" },
  ]);
  const lists = app.collection("lists", z.array(z.object({ id: z.number() })));
  await lists.update("a", (list = []) => list.filter((item) => !isDeepStrictEqual(item, { id: 1 })));
  t.strictSame((await app.get("lists/a")).value, [{ id: 2, note: "y" }]);
});

t.test("a schema that draws a random value is refused", async (t) => {
  for (const draw of [() => crypto.randomUUID(), Math.random]) {
    const users = app.collection(
      "users",
      z.object({}).transform(() => ({ salt: draw() })),
    );
    await t.rejects(users.put("ann", {}), { message: /would change its own output/ });
  }
});

t.test("a schema that reads a clock is accepted whenever the clock ticks", async (t) => {
  for (const ticksAt of [1, 2, 3, 4, 5, 6, 7]) {
    let calls = 0;
    const now = Date.now();
    const stamp = <T extends object>(doc: T) => ({ ...doc, at: now + Number(++calls > ticksAt) });
    const Doc = z.object({ price: z.number() });
    const docs = app.collection("docs", Doc.transform(stamp));
    await docs.put("a", { price: 1 });
    await app.put("docs/a", { price: 1, hidden: true });
    calls = 0;
    await docs.update("a", () => ({ price: 2 }));
    t.match(await app.get("docs/a"), { value: { price: 2, hidden: true } });
    calls = 0;
    const inCents = Doc.transform(({ price }) => stamp({ price: price * 100 }));
    await t.rejects(app.collection("docs", inCents).put("a", { price: 1 }), { message: /would change its own output/ });
  }
});

t.test("the elements of a long array keep their hidden fields if the schema converts or sorts them", async (t) => {
  const stored = Array.from({ length: 2000 }, (_, count) => ({ sku: `s${count}`, count, note: `note ${count}` }));
  const converted = z.array(z.object({ sku: z.string(), count: z.coerce.number() })) as z.ZodType<Item[], Item[]>;
  const sorted = z.array(Item).transform((items) => items.toSorted((a, b) => b.count - a.count));
  const asTexts = stored.map((item) => ({ ...item, count: String(item.count) }));
  t.same(await updated(asTexts, (items) => items, converted), stored);
  t.same(await updated(stored, (items) => items, sorted), stored.toReversed());
});
