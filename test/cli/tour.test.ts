/** How a tour words and judges its checks. `labs.long.test.ts` takes every tour. */

import { holdAll } from "../../cli/lab/lab.js";
import { Tour } from "../../cli/lab/tour.js";
import { open } from "../../cli/terminal/engine.js";
import { t } from "../tap.js";

t.test("a check of a key reads as a sentence, whatever the key is called", async (t) => {
  t.equal(holdAll(["n1", "n2"], "a").that, 'the key "a" does not exist on n1, n2');
  t.equal(holdAll(["n1", "n2"], "order", "paid").that, 'the key "order" is "paid" on n1, n2');
});

t.test("a tour that is wrong says so, and goes no further", async (t) => {
  const wrong = { that: "pigs fly", holds: () => false };
  const step = { say: "Look.", do: async () => undefined, expect: [wrong] };
  const tour = new Tour({ name: "wrong", title: "", about: "", steps: [step, step] }, { open, patienceMs: 10 });
  t.teardown(() => tour.close());
  await tour.start();
  while (await tour.next());
  t.same(tour.taken, [{ say: "Look.", found: [{ that: "pigs fly", holds: false }], lines: [] }]);
  t.ok(tour.hasFailed && tour.isOver);
});
