/** A collection leaves out the collections whose names lie below its own, also those that only another process has used. */

import { addToken } from "../../../runtime/server/access/token-desk.js";
import { connect, open, serve } from "../../fixture.js";
import { t } from "../../tap.js";
import { GATE_DATABASES } from "../addons/jobs/joined.js";
import { everywhere, type Shared } from "../addons/jobs/shops.js";

async function idsOf(entries: AsyncIterable<{ id: unknown }>): Promise<unknown[]> {
  return Array.fromAsync(entries, ({ id }) => id);
}

const nestedCollections: Shared = async (t, [app, other]) => {
  const users = app.collection<number>("users");
  const watch = users.watch();
  await watch.started;
  await users.put("ann", 1);
  const posts = other.collection<number>("users/ann/posts");
  await Promise.all([1, 2, 3].map((value) => posts.put("first", value)));
  t.match(await posts.get("first"), { value: 3 }, "the first writes keep their order");
  await other.collection("users/ann/posts/first/likes").put("bob", 1);
  await other.collection<number>("users/bob/visits").update("today", () => 1);
  await other.transaction((own) => own.collection("users/eve/posts").put("2027/01", 1));
  for (const id of ["ann/posts", "ann/postscript/1", "org/zoe"]) await users.put(id, 1);
  const own = ["ann", "ann/posts", "ann/postscript/1", "org/zoe"];

  const watched: unknown[] = [];
  for await (const { changes } of watch) if (watched.push(changes.map(({ id }) => id)) === own.length) break;
  t.strictSame(
    watched,
    own.map((id) => [id]),
  );
  t.strictSame(await idsOf(users.scanAll({ limit: 1 })), own);
  const page = await users.scan({ limit: 3 });
  t.strictSame(
    page.entries.map(({ id }) => id),
    own.slice(0, 3),
    "nested entries do not shorten a page",
  );
  t.match(await app.transaction(async (tx) => (await tx.collection(users).scan({ limit: 3 })).entries.length), {
    value: 3,
  });
  t.strictSame(await idsOf(users.scanAll({ reverse: true })), own.toReversed());
  t.strictSame(await idsOf(app.collection("users/ann/posts").scanAll()), ["first"]);
  const inside = await app.transaction(async (tx) => {
    tx.collection("users/kim/posts").put("new", 1);
    return [await idsOf(tx.collection(users).scanAll()), await tx.collection(users).clear({ start: "b" })];
  });
  t.match(inside, { value: [own, 1] });
  t.match(await users.clear(), { value: 3 });
  t.strictSame(await app.keys("users/"), [
    "users/ann/posts/first",
    "users/ann/posts/first/likes/bob",
    "users/bob/visits/today",
    "users/eve/posts/2027/01",
    "users/kim/posts/new",
  ]);
  t.equal((await app.keys()).length, 5, "the marks are hidden");

  for (const store of [app, app, other])
    t.match(await store.collection("users/max/posts").put("once", 1, { id: "once" }), { outcome: "committed" });
  const long = app.collection(`users/${"x".repeat(1010)}`);
  t.match(await long.put("a", 1), { outcome: "committed" }, "a name can be too long for a mark");
};

everywhere(t, "nested collections", nestedCollections, GATE_DATABASES);

t.test("the first concurrent writes share one mark, and then their commits", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  const posts = app.collection("users/ann/posts");
  const results = await Promise.all(Array.from({ length: 500 }, (_, id) => posts.put(id, id)));
  t.ok(new Set(results.map(({ txn }) => txn)).size < 50);
});

t.test("a token with prefixes uses nested collections, and cannot hide the keys of others", async (t) => {
  const data = t.testdir();
  const { secret } = await addToken(data, { name: "shop", role: "client", prefixes: ["shops/eu/1/"] });
  await using cluster = await open({ data, replicas: 1 });
  const serving = await serve(cluster);
  await using shop = await connect(serving.url, { token: secret, aborts: "throw" });
  t.teardown(() => serving.close());
  await shop.collection("shops/eu/1").put("name", "Tea");
  await shop.transaction((tx) => tx.collection("shops/eu/1/orders").put(7, "tea"));
  t.strictSame(await idsOf(shop.collection("shops/eu/1").scanAll()), ["name"]);
  t.strictSame(await idsOf(shop.collection("shops").scanAll()), []);
  await t.rejects(shop.collection("shops/eu").put("1/name", "Milk"), { code: "forbidden" });
});
