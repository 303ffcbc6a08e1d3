/** Generated programs do the same in Ayes as with `node:fs`, or with a `Map`. */

import { gateRounds, rounds, seeds } from "../sample.js";
import { t } from "../tap.js";
import { withParts } from "./with-parts.js";

await withParts(async (parts) => {
  for (const [index, [name, part]] of Object.entries(parts).entries()) {
    const seed = seeds(Object.keys(parts).length)[index] as number;
    const isOutsideCluster = /postgresql|mariadb|sqlite|etcd/.test(name);
    const programs = gateRounds(isOutsideCluster ? 2 : 7, rounds(isOutsideCluster ? 5 : 15, 1000));
    await t.test(name, async (t) => {
      const [report] = await part({ seed, programs });
      t.equal(report, undefined, `npm run differential -- --part ${name} --seed ${seed} --programs ${programs}`);
    });
  }
});
