/** The copy of an argument means the same to a call as the original, and live objects keep their identity. */

import { copyOfArgument } from "../../../runtime/support/copied-arguments.js";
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
