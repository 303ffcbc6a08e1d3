/** A map of many transactions beside a plain one: ids in about the order of their time, and ids of any kind. */

import { TransactionMap } from "../../actors/collections/transaction-map.js";
import { randomFrom } from "../../cli/prove/simulation/random.js";
import { type Test, t } from "../tap.js";

const STEPS = 30_000;
const KEPT = 5000;

/** `nameOf`: the id of the transaction that began as this one. */
function compare(t: Test, nameOf: (index: number) => string): void {
  const random = randomFrom(5);
  const [map, plain] = [new TransactionMap<number>(), new Map<string, number>()];
  const anyKnown = () => nameOf(Math.floor(random() * STEPS));
  let differences = 0;
  for (let step = 0; step < STEPS; step += 1) {
    const [txn, other] = [nameOf(step), anyKnown()];
    map.set(txn, step);
    plain.set(txn, step);
    // One that is known keeps its place, and one that has gone comes last.
    if (step % 3 === 0) map.set(other, -step);
    if (step % 3 === 0) plain.set(other, -step);
    const [oldest = ""] = plain.size > KEPT ? plain.keys() : [anyKnown()];
    if (map.remove(oldest) !== plain.get(oldest)) differences += 1;
    plain.delete(oldest);
    const asked = anyKnown();
    if (map.get(asked) !== plain.get(asked) || map.has(asked) !== plain.has(asked)) differences += 1;
    if (map.size !== plain.size) differences += 1;
  }
  t.equal(differences, 0, "each answer is that of a plain map");
  t.ok(plain.size > KEPT, "many are left");
  t.strictSame([...map.keys()], [...plain.keys()], "the same ids are left, oldest first");
  t.strictSame([...map.values()], [...plain.values()], "with what was set last");
  empty(t, map, [...plain.keys()]);
}

function empty(t: Test, map: TransactionMap<number>, known: readonly string[]): void {
  map.trim(KEPT / 2);
  const left = known.slice(-map.size);
  t.ok(map.size >= KEPT / 2 && map.size < KEPT, "the oldest can go together");
  t.strictSame([...map.keys()], left);
  for (const txn of left) map.remove(txn);
  t.equal(map.size, 0, "all can go");
  t.strictSame([...map.keys()], []);
  map.set("later", 1);
  t.equal(map.get("later"), 1, "and others can come");
}

t.test("ids that carry their time, from programs whose clocks differ somewhat", async (t) => {
  compare(t, (index) => `01M${String(index + (index % 7) * 20).padStart(10, "0")}-${index % 7}`);
});

t.test("ids in no order", async (t) => {
  compare(t, (index) => `order-${Math.imul(index, 2_654_435_761) >>> 0}`);
});
