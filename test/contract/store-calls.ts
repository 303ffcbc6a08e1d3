/** What every store promises of the calls that list and delete many keys, wherever its keys are. */

import type { ReturningStore } from "../../runtime/client.js";
import { functionRecord } from "../../runtime/engines/idempotency.js";
import type { Test } from "../tap.js";

const KEYS = Array.from({ length: 150 }, (_, index) => `many/${String(index).padStart(3, "0")}`);

type Subtest = (t: Test, store: ReturningStore) => Promise<void>;

const PROMISES: Record<string, Subtest> = {
  "a plain list of keys does not end where their values fill a page": async (t, store) => {
    const keys = Array.from({ length: 6 }, (_, index) => `large/${10 + index}`);
    for (const key of keys) await store.put(key, "x".repeat(850_000));
    t.strictSame(await store.keys("large/"), keys);
    for (const key of keys) await store.del(key);
  },

  "keys without values, in pages and both directions": async (t, store) => {
    const first = await store.keys({ prefix: "many/", limit: 100 });
    const rest = await store.keys(first.next ?? {});
    t.strictSame([...first.keys, ...rest.keys], KEYS);
    t.equal(rest.next, undefined);
    const { keys } = await store.keys({ start: "many/010", end: "many/020", limit: 2, reverse: true });
    t.strictSame(keys, ["many/019", "many/018"]);
    t.strictSame(await store.keys("many/", 2), KEYS.slice(0, 2));
    const { pages } = await store.snapshot({ scans: [{ prefix: "many/000", values: false }] });
    t.match(pages, [{ entries: [{ key: "many/000", value: null, version: String }] }]);
  },

  "del says whether there was something": async (t, store) => {
    await store.put("one", 1);
    t.match(await store.del("one", { existed: true }), { outcome: "committed", existed: true, txn: String });
    t.match(await store.del("one", { existed: true }), { outcome: "committed", existed: false });
    t.notOk("existed" in (await store.del("one")));
    const checks = [{ key: "two", is: "exists" }] as const;
    t.match(await store.del("one", { existed: true, checks }), { outcome: "aborted", why: { key: "two" } });
    // A repeated call gets the answer of the first one.
    await store.put("one", 1);
    const once = () => store.del("one", { existed: true, id: "delete one" });
    t.match([await once(), await once()], [{ existed: true }, { existed: true }]);
  },

  "del with `existed` refuses another key under its id": async (t, store) => {
    const options = { existed: true, id: "delete a letter", checks: [{ key: ["closed"], is: "absent" }] } as const;
    await store.transact(["a", "b"].map((key) => ({ op: "put", key, value: 1 })));
    t.match(await store.del("a", options), { outcome: "committed", existed: true });
    await t.rejects(store.del("b", options), { code: "id-reused" }, "another key");
    await store.transaction(() => "an answer", { id: "of a function" });
    await t.rejects(store.del("b", { existed: true, id: "of a function" }), { code: "id-reused" });
    t.match(await store.get("b"), { value: 1 });
    t.match(await store.del("a", { ...options, checks: [] }), { existed: true }, "a retry with other checks");
    // The records of earlier releases do not name their call.
    const id = "of an earlier release";
    await store.put(functionRecord.keyOf(id), { value: true });
    t.match(await store.del("a", { existed: true, id }), { existed: true });
    t.match(await store.update("a", () => false, { id }), { value: true });
    t.match(await store.transaction(() => false, { id }), { value: true });
  },

  "an id is not answered for another request": async (t, store) => {
    const bytes = (key: string) => store.update(key, () => Buffer.from(key), { id: "bytes" });
    await bytes("bytes/x");
    t.match(await bytes("bytes/x"), { value: Buffer.from("bytes/x") });
    await t.rejects(bytes("bytes/y"), { code: "id-reused" });
    await t.rejects(store.clear({ prefix: "bytes/" }, { id: "clear" } as never), { code: "invalid" });
    t.same(await store.keys("bytes/"), ["bytes/x"]);
  },

  "a function lists and deletes what it has written, too": async (t, store) => {
    const seen = await store.transaction(async (t) => {
      t.put("many/000/a", 1);
      t.add("many/002", 1);
      t.del("many/001");
      const { keys } = await t.keys({ prefix: "many/00", limit: 4 });
      const existed = [await t.del("many/001", { existed: true }), await t.del("many/000/a", { existed: true })];
      return {
        keys,
        existed,
        cleared: await t.clear({ prefix: "many/00" }),
        left: await t.keys({ prefix: "many/00" }),
      };
    });
    const keys = ["many/000", "many/000/a", "many/002", "many/003"];
    t.match(seen, { outcome: "committed", value: { keys, existed: [false, true], cleared: 9, left: { keys: [] } } });
    t.strictSame(await store.keys("many/", 1), ["many/010"]);
  },

  "a range is deleted, however many keys it has": async (t, store) => {
    t.match(await store.clear({ prefix: "many/", limit: 3, reverse: true }), { outcome: "committed", value: 3 });
    t.match(await store.clear({ start: "many/010", end: "many/012" }), { value: 2 });
    t.match(await store.clear({ prefix: "many/" }), { outcome: "committed", value: 135 });
    t.match(await store.clear({ prefix: "many/" }), { outcome: "committed", value: 0 });
    const unset = [{ prefix: undefined }, { start: "a", end: undefined }, { start: undefined, end: "z" }];
    const unmeant = [
      {},
      { prefix: "" },
      { start: "" },
      { all: false },
      { all: "no" as never },
      { all: true, end: "a" },
    ];
    await store.put("many/kept", 1);
    for (const query of [...unset, ...unmeant]) {
      const refusal = { code: "invalid", message: /Nothing was deleted/ };
      await t.rejects(store.clear(query), refusal);
      await t.rejects(
        store.transaction((t) => t.clear(query)),
        refusal,
      );
    }
    t.match(await store.clear({ prefix: "many/", all: false }), { value: 1 });
    await t.rejects(store.clear({ prefix: "a", limit: 0 }), { code: "invalid" });
    const [orders, lines] = [store.collection<number>(["orders"]), ["orders", 7, "lines"]];
    for (const id of [1, 2, 7]) await orders.put(id, id);
    await store.put(lines, "of an order");
    t.match([await orders.clear({ start: 2, limit: 1 }), await orders.clear()], [{ value: 1 }, { value: 2 }]);
    t.strictSame(await store.keys(["orders"]), [lines], "keys below an id are of another collection");
  },

  "all pages are of one moment, or it says that they are not": async (t, store) => {
    for (const key of ["page/1", "page/2", "page/3"]) await store.put(key, 1);
    const read = async (change: () => Promise<unknown>) => {
      let count = 0;
      for await (const _ of store.scanAll({ prefix: "page/", limit: 1 }, { oneMoment: true })) {
        count += 1;
        if (count === 2) await change();
      }
      return count;
    };
    t.equal(await read(() => store.put("elsewhere", 1)), 3);
    await t.rejects(
      read(() => store.put("page/1", 2)),
      { code: "check-failed" },
    );
  },

  "nothing is no error": async (t, store) => {
    t.match(await store.transact([]), { outcome: "committed", txn: String });
    t.strictSame(await store.read([]), []);
    t.match(await store.snapshot({ keys: [], scans: [] }), { entries: [], pages: [] });
  },
};

/** `atOnce`: how many keys it writes in one transaction. */
export async function storeCalls(t: Test, store: ReturningStore, atOnce = KEYS.length): Promise<void> {
  for (let from = 0; from < KEYS.length; from += atOnce) {
    await store.transact(KEYS.slice(from, from + atOnce).map((key) => ({ op: "put", key, value: { key } })));
  }
  for (const [name, keeps] of Object.entries(PROMISES)) await t.test(name, (t) => keeps(t, store));
}
