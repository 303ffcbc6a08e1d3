/** What a payload is after it was stored, and what is refused. */

import type { Stored } from "../../../runtime/client.js";
import { decodePayload, encodePayload } from "../../../runtime/encoding/payloads.js";
import { decodeValue, encodeValue } from "../../../runtime/encoding/values.js";
import { t } from "../../tap.js";

const stored = <T>(value: T) => decodePayload(encodePayload(value, "the value")) as Stored<T>;

class Order {
  id = 7n;
  total = { toJSON: () => ({ at: new Date(1) }) };
  parts: Order[] = [];
  describe(): string {
    return `order ${this.id}`;
  }
}

t.test("values that come back as themselves", async (t) => {
  const lookalikes = [{ "ayes:date": "soon" }, { "ayes:bigint": "07" }, { "ayes:bigint": "7", more: 1 }];
  for (const value of [new Date(-1), -(2n ** 80n), [undefined, 0n, Buffer.from([1])], lookalikes])
    t.strictSame(stored(value), value);
  t.same(Object.keys(stored({ ...JSON.parse('{"__proto__":{"a":1}}'), at: new Date() })), ["__proto__", "at"]);
  t.throws(() => encodeValue(new Date()), { code: "invalid" }, "the values of keys stay JSON");
});

t.test("JSON that looks like a tag comes back as itself", async (t) => {
  const tags = { bytes: "AAE=", date: "2030-01-01T00:00:00.000Z", bigint: "7", undefined: "", unstorable: "why" };
  for (const [name, text] of Object.entries(tags)) {
    for (const marks of [undefined, "!", "!!", "", "?", 1]) {
      const more = marks === undefined ? {} : { "ayes:literal": marks };
      const [json, reordered] = [
        { [`ayes:${name}`]: text, ...more },
        { ...more, [`ayes:${name}`]: text },
      ];
      for (const value of [json, reordered, { list: [json, Buffer.from([1])] }]) {
        t.strictSame(stored(value), value);
        t.strictSame(decodeValue(encodeValue(value)), value);
      }
      t.strictSame(stored({ ...json, unset: undefined }), json);
      t.strictSame(stored([json, 7n, undefined]), [json, 7n, undefined]);
    }
  }
});

t.test("the stored forms of 0.11.0 are read and written unchanged", async (t) => {
  const text =
    '[{"ayes:date":"1970-01-01T00:00:00.000Z"},{"ayes:bigint":"7"},{"ayes:undefined":""},{"ayes:bytes":"AQ=="},{"ayes:date":"soon"},{"ayes:literal":"!"}]';
  const value = [new Date(0), 7n, undefined, Buffer.from([1]), { "ayes:date": "soon" }, { "ayes:literal": "!" }];
  t.strictSame(decodePayload(text), value);
  t.equal(encodePayload(value, "the value"), text);
});

t.test("an entity becomes its fields", async (t) => {
  const order = stored(new Order());
  t.strictSame(order, { id: 7n, total: { at: new Date(1) }, parts: [] } satisfies typeof order);
});

t.test("a refusal names the field", async (t) => {
  const cycle = new Order();
  cycle.parts.push(cycle);
  t.throws(() => stored(cycle), { message: /field parts\[0\] of the value contains a circular/ });
  for (const reply of [new Response(), new Set([1]), new Error("a"), new Date(Number.NaN), new (class {})(), () => 1]) {
    t.throws(() => stored({ list: [{ reply }] }), { code: "invalid", message: /field list\[0\]\.reply of/ });
  }
  let shared: unknown[] = [];
  for (let level = 0; level < 40; level += 1) shared = [shared, shared];
  t.throws(() => stored(shared), { code: "too-large" });
});
