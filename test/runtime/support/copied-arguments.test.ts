/** The copy of an argument means the same to a call as the original, and live objects keep their identity. */

import { copyOfArgument } from "../../../runtime/support/copied-arguments.js";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

t.test("data is copied with its types", async (t) => {
  const given = { key: ["a", 1], at: new Date(7), bytes: Buffer.from("tea"), value: { signal: { green: true } } };
  const copy = copyOfArgument(given);
  t.strictSame(copy, given);
  for (const name of ["key", "at", "bytes"] as const) t.not(copy[name], given[name], name);
  t.not(copy.value.signal, given.value.signal, "only an option of that name is a live object");
  t.strictSame(Object.keys(copyOfArgument(JSON.parse('{"__proto__":{"a":1}}'))), ["__proto__"]);
});

t.test("live objects stay the same", async (t) => {
  class Settings {
    readonly #limit = 5;

    get limit(): number {
      return this.#limit;
    }
  }
  const options = { transaction: { query: () => undefined }, signal: { aborted: false } };
  t.equal(copyOfArgument(options).transaction, options.transaction);
  t.equal(copyOfArgument(options).signal, options.signal);
  const iterable = { *[Symbol.iterator]() {} };
  for (const live of [new Settings(), new Map(), iterable, Object.create({ limit: 5 })])
    t.equal(copyOfArgument(live), live);
  const stores = { orders: { prepared: [] } };
  t.equal(copyOfArgument(stores, 1).orders, stores.orders);
});

t.test("a wrong argument reaches the call, which refuses it", async (t) => {
  const cyclic: Record<string, unknown> = {};
  cyclic.self = cyclic;
  const copy = copyOfArgument(cyclic);
  t.equal(copy.self, copy);
  const throwing = {
    get limit(): never {
      throw new Error("no limit");
    },
  };
  for (const wrong of [throwing, new Array(2 ** 32 - 1)]) t.ok(copyOfArgument(wrong) === wrong);
});

t.test("a copy loses nothing that the original would tell the call", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });

  await t.test("a proxy can supply fields that it does not list", async (t) => {
    for (const key of ["old/1", "old/2"]) await app.put(key, 1);
    const query = new Proxy(
      { prefix: "old/" },
      { get: (own, name) => (name === "limit" ? 1 : Reflect.get(own, name)) },
    );
    t.match(await app.clear(query), { outcome: "committed", value: 1 });
  });

  await t.test("the data of a schedule is converted by its own toJSON", async (t) => {
    class Tags extends Array<string> {
      toJSON(): string {
        return this.join();
      }
    }
    const seen: unknown[] = [];
    const validate = (value: unknown) => {
      seen.push(value);
      return { value };
    };
    const reports = app.queue("reports", { "~standard": { version: 1, vendor: "test", validate } });
    await reports.schedule("0 3 * * *", { data: Tags.from(["a", "b"]) });
    t.same(seen, ["a,b"]);
    const refused = Object.assign(["a"], { toJSON: () => new Map() });
    await t.rejects(app.schedule("reports", "0 3 * * *", { data: refused }), { code: "invalid" });
  });
});
