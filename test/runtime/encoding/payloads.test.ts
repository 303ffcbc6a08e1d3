/** What a payload is after it was stored, and what is refused. */

import type { Stored } from "../../../runtime/client.js";
import { decodePayload, encodePayload } from "../../../runtime/encoding/payloads.js";
import { encodeValue } from "../../../runtime/encoding/values.js";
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
