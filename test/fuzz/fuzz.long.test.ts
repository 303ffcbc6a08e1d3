/** The slice of every test run: some hundred hostile inputs of each kind. `npm run fuzz` does more. */

import { rounds, seed } from "../sample.js";
import { t } from "../tap.js";
import { PARTS } from "./parts.js";

const RUNS: Readonly<Record<string, number>> = {
  http: rounds(100, 300),
  lines: rounds(130, 400),
  frames: rounds(70, 200),
  records: 1000,
};
const SEED = 20_261_219 + seed;

for (const [name, part] of Object.entries(PARTS)) {
  t.test(`hostile ${name} break no promise`, async (t) => {
    let done = 0;
    const finding = await part({
      runs: RUNS[name] ?? 0,
      seed: SEED,
      progress: (cases) => {
        done = cases;
      },
    });
    t.equal(finding, undefined);
    t.ok(done >= (RUNS[name] ?? 1), `${done} cases`);
  });
}
