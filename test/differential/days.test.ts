/** Ordinary days: people use a cluster, nothing is broken, and nothing may go wrong. */

import { gateSample, rounds, seeds } from "../sample.js";
import { t } from "../tap.js";
import { days } from "./day-programs.js";

/** Most of a day is waiting. */
const AT_ONCE = 4;

t.jobs = AT_ONCE;
for (const seed of gateSample(seeds(rounds(3, 200)), { stride: 3 })) {
  t.test(`day ${seed}`, async (t) => {
    const [report] = await days({ seed, programs: 1 });
    t.equal(report, undefined, `npm run differential -- --part days --seed ${seed} --programs 1`);
  });
}
