/** Planted bugs of commits in one phase, which the only replica decides. */

import type { Mutant } from "./mutants.js";

const ALONE = "actors/two-phase/variants/alone.js";
const CAREFUL = "actors/two-phase/variants/careful-coordinator.js";
const EXPLORER = "test/cli/prove/exploration/exploration-one-phase.test.js";
const CONVERSATIONS = "test/golden/golden.test.js";

export const ONE_PHASE_MUTANTS: readonly Mutant[] = [
  {
    name: "one phase: the answer leaves before the flush",
    test: EXPLORER,
    patches: [
      {
        file: ALONE,
        find: "const records = [{ record, forced: writes.length > 0 }];\n    return [apply(state, record), { records,",
        put: "const records = [{ record }];\n    return [apply(state, record), { isLazy: true, records,",
      },
      { file: ALONE, find: 'rests: true, ...(end.outcome === "committed" && { shows: true })', put: "rests: false" },
    ],
  },
  {
    name: "one phase: a coordinator that has restarted presumes an abort",
    test: EXPLORER,
    patches: [{ file: ALONE, find: "return true;", put: "return false;" }],
  },
  {
    name: "one phase: a coordinator presumes an abort when its replica is late",
    test: CONVERSATIONS,
    patches: [{ file: CAREFUL, find: "const isNew = state.silent", put: "const isNew = true || state.silent" }],
  },
  {
    name: "one phase: an id is aborted since the replica that may have run it is down",
    test: CONVERSATIONS,
    patches: [
      {
        file: CAREFUL,
        find: "const down = isNew && ",
        put: "const down = false && ",
      },
    ],
  },
  {
    name: "one phase: an abort is told before its record is on disk",
    test: EXPLORER,
    patches: [{ file: ALONE, find: "rests: true", put: "rests: false" }],
  },
  {
    name: "one phase: an id that has committed is voted on again",
    test: CONVERSATIONS,
    patches: [
      {
        file: "actors/two-phase/variants/earlier-runs.js",
        find: "if (isAlone || isUnknown)",
        put: 'if (prepare.way === "alone")',
      },
    ],
  },
];
