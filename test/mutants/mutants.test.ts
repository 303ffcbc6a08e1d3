/** A slice of the mutants: those that are found within seconds. `npm run mutants` does them all. */

import { sample } from "../sample.js";
import { t } from "../tap.js";
import { ALL } from "./all.js";
import { examine } from "./lab.js";

const SEEDS = 100;
const QUICK = [
  "no force on commit",
  "no force on prepared",
  "lock freed too early",
  "stale read during in-doubt",
  "same id executed twice",
  "undecided answered as aborted",
  "commit with a vote missing",
  "checksum ignored",
  "3pc: who is back decides",
  "3pc: a copy of the call for a round begins it",
  "constraint skipped at one replica",
  "a range that was read is not locked",
  "expiry by the local clock alone: a participant says when",
  "a write leaves the old row in the index of expiries",
  "a late extension brings back a key that was found expired",
  "files: metadata before content",
  "files: what is promised is collected",
  "gives up: CT4, in an outage of the simulator",
  "restored disk: VOUCH2, testimony is ignored by in-sync replicas",
];

for (const name of sample(QUICK, { stride: 9 })) {
  t.test(`found: ${name}`, async (t) => {
    const mutant = ALL.find((candidate) => candidate.name === name);
    if (!mutant) throw new Error(`there is no mutant ${name}`);
    const { found, by } = await examine(mutant, SEEDS);
    t.ok(found, by);
  });
}

t.test("a patch that no longer fits is an error, not a mutant that survived", async (t) => {
  const patches = [{ file: "runtime/nodes/loop.js", find: "this is not there", put: "" }];
  await t.rejects(examine({ name: "stale", patches }, 1), { message: /0 times/ });
});
