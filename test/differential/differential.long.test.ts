/** Generated programs do the same in Ayes as with `node:fs`, or with a `Map`. */

import { rounds, seeds } from "../sample.js";
import { t } from "../tap.js";
import { withParts } from "./with-parts.js";

const [seed = 1] = seeds(1);

await withParts(async (parts) => {
  for (const [index, [name, part]] of Object.entries(parts).entries()) {
    await t.test(name, async (t) => {
      const report = await part({ seed: 10 * seed + index, programs: rounds(100, 1000) });
      t.equal(
        report,
        undefined,
        `a failure is repeated by: npm run differential -- --part ${name} --seed ${10 * seed + index}`,
      );
    });
  }
});
