/** A map that lets its oldest entries go. */

import { Bounded } from "../../../runtime/support/bounded-map.js";
import { t } from "../../tap.js";

t.test("keeps the latest, and no more than it may", async (t) => {
  const bounded = new Bounded<number>(10);
  for (let index = 0; index < 100; index += 1) {
    bounded.set(String(index), index);
    const kept = Array.from({ length: index + 1 }, (_, name) => bounded.get(String(name))).filter(
      (value) => value !== undefined,
    );
    if (kept.length > 10) t.fail(`${kept.length} are kept`);
    const latest = Array.from({ length: Math.min(index + 1, 5) }, (_, back) => index - back).reverse();
    t.same(kept.slice(-latest.length), latest);
  }
});

t.test("has the latest value of a name", async (t) => {
  const bounded = new Bounded<string>(4);
  bounded.set("a", "first");
  bounded.set("b", "other");
  bounded.set("a", "second");
  t.equal(bounded.get("a"), "second");
});
