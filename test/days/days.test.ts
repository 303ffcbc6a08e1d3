/** Ordinary days: people use a cluster, nothing is broken, and nothing may go wrong. `run.ts` plays other days. */

import { rounds, seeds } from "../sample.js";
import { t } from "../tap.js";
import { day } from "./day.js";

/** Most of a day is waiting. */
const AT_ONCE = 4;

t.jobs = AT_ONCE;
for (const seed of seeds(rounds(3, 200))) {
  t.test(`day ${seed}`, async (t) => {
    t.same(await day(seed), []);
  });
}
