/** A map of what comes and goes beside a plain one: always some entries, and none now and then. */

import { PassingMap } from "../../actors/collections/passing-map.js";
import { randomFrom } from "../../cli/prove/simulation/random.js";
import { t } from "../tap.js";

const STEPS = 30_000;

for (const [about, mostAtOnce] of [
  ["while there are always some", 400],
  ["while it is empty now and then", 3],
] as const) {
  t.test(about, async (t) => {
    const random = randomFrom(7);
    const [map, plain] = [new PassingMap<number, number>(), new Map<number, number>()];
    let [differences, timesEmpty] = [0, 0];
    for (let step = 0; step < STEPS; step += 1) {
      const key = Math.floor(random() * mostAtOnce * 2);
      if (random() < 0.5) {
        map.set(key, step);
        plain.set(key, step);
      } else if (map.delete(key) !== plain.delete(key)) differences += 1;
      if (map.get(key) !== plain.get(key) || map.has(key) !== plain.has(key) || map.size !== plain.size)
        differences += 1;
      if (plain.size === 0) timesEmpty += 1;
      if (step % 100 === 0 && String([...map]) !== String([...plain])) differences += 1;
    }
    t.equal(differences, 0, "it answers as a plain map does, in the same order");
    t.equal(timesEmpty > 0, mostAtOnce === 3);
    t.strictSame([...map.keys()], [...plain.keys()]);
    t.strictSame([...map.values()], [...plain.values()]);
    map.clear();
    t.equal(map.size, 0, "and can be cleared");
  });
}
