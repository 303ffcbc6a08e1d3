/** Adds a short run of the workload to a test file. The setups of a file take turns, one for each seed. */

import { gateRounds, rounds, sample, seed } from "../sample.js";
import type { Test } from "../tap.js";
import { failureOf, summaryOf } from "./driver/report.js";
import { SETUPS, type SetupName } from "./driver/setups.js";
import { runWorkload } from "./driver/workload.js";
import { RECOVERY_MS } from "./model/queues.js";

/** Other tests share the machine, so these runs only tell a queue that hangs from one that moves. `npm run workload` checks the bound. */
const recoveryMs = 3 * RECOVERY_MS;

export function testSetups(t: Test, setups: readonly SetupName[]): void {
  for (const setup of sample(setups, { stride: setups.length })) {
    t.test(`${setup}, seed ${seed}`, { skip: SETUPS[setup].skip() }, async (t) => {
      const result = await runWorkload({ setup, seed, seconds: rounds(8, 120), recoveryMs, stretch: gateRounds(2, 1) });
      for (const line of [summaryOf(result), ...failureOf(result)]) t.comment(line);
      t.equal(result.violations.length, 0, "the history breaks no rule");
    });
  }
}
