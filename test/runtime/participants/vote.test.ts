/** What Ayes requires of the methods of a custom participant. */

import { PGlite } from "@electric-sql/pglite";
import { pglite } from "../../../runtime/client.js";
import { join, open } from "../../fixture.js";
import { newPglite } from "../../servers/pglite-folder.js";
import { t } from "../../tap.js";
import { DecidingStore, PlainStore } from "./memory-participant.js";

t.test("a participant without prepared() is refused", async (t) => {
  const { begin, end, check } = new PlainStore();
  const refusal = { code: "invalid", message: /^participant "stock" has no prepared\(\) method\. Add one/ };
  // @ts-expect-error: the compiler refuses it, too.
  await t.rejects(join({ orders: new DecidingStore(), stock: { begin, end, check } }), refusal);
  // @ts-expect-error: the same with a cluster.
  await t.rejects(open({ temporary: true, replicas: 1, stores: { stock: { begin, end, check } } }), refusal);
});

t.test("a branch that gives no valid vote aborts the transaction", async (t) => {
  const cases = [
    [{}, 'participant "stock": the branch that begin() returned has no prepare() method'],
    [
      { prepare: async () => true },
      'participant "stock": prepare() must resolve with "prepared" or "unchanged", not true',
    ],
  ] as const;
  for (const [methods, detail] of cases) {
    const [orders, ends] = [new DecidingStore(), [] as string[]];
    const branch = { handle: new Map(), end: async (how: string) => void ends.push(how), ...methods };
    const stock = Object.assign(new PlainStore(), { begin: async () => branch as never });
    await using shop = await join({ orders, stock });
    const result = await shop.transaction(async (t) => {
      (await t.join("orders")).set("order", 1);
      await t.join("stock");
    });
    t.match(result, { outcome: "aborted", why: { code: "invalid", detail } });
    t.same([ends, orders.committed.size], [["aborted"], 0]);
  }
});

/** Replaces some methods, and passes on all others. */
function overriding<Target extends object>(target: Target, methods: Partial<Target>): Target {
  return new Proxy(target, {
    get(_, key) {
      const value: unknown = Reflect.get(methods, key) ?? Reflect.get(target, key);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

t.test("a wrapper is refused if it overrides a method that Ayes would never call", async (t) => {
  const db = await newPglite({ startParams: [...PGlite.defaultStartParams, "-c", "max_prepared_transactions=10"] });
  t.teardown(() => db.close());
  await db.exec("create table stock (item text)");
  const builtIn = pglite(db);

  const insert = async (stock: typeof builtIn, item: string) => {
    await using shop = await open({ temporary: true, replicas: 1, aborts: "throw", stores: { stock } });
    await shop.transaction(async (t) => (await t.join("stock")).query("insert into stock values ($1)", [item]));
  };
  const withBranch = (methods: (branch: Awaited<ReturnType<typeof builtIn.begin>>) => object) =>
    overriding(builtIn, {
      begin: async (id, options) => {
        const branch = await builtIn.begin(id, options);
        return overriding(branch, methods(branch));
      },
    });

  await t.rejects(insert(overriding(builtIn, { promised: async () => [] } as object), "tea"), {
    code: "invalid",
    message: /^participant "stock" has a promised\(\) method, which Ayes does not call\. Rename it to prepared\(\)/,
  });
  const vetoing = withBranch(() => ({ promise: () => Promise.reject(new Error("veto")) }));
  await t.rejects(insert(vetoing, "salt"), { code: "invalid", message: /Rename it to prepare\(\)/ });
  await insert(
    withBranch((branch) => ({ prepare: () => branch.prepare() })),
    "rice",
  );
  // Only a method can be an old name.
  await insert(
    overriding(
      withBranch(() => ({ promise: Promise.resolve() })),
      { promised: new Set() } as object,
    ),
    "oil",
  );
  t.same((await db.query("select item from stock")).rows, [{ item: "rice" }, { item: "oil" }]);
});
