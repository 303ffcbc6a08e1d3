/** Planted bugs in what protects a cluster from its operator: the check of restored disks, and the procedures of changes. */

import type { Mutant } from "./mutants.js";

const CHANGES = "actors/changes/changes.js";
const STANDSTILL = "actors/changes/standstill.js";
const REBUILT_LOG = "actors/changes/rebuilt-log.js";
const BY_VOTES = "actors/two-phase/variants/by-votes.js";
const VOUCHING = "actors/vouching/vouching.js";
const MISSED = "actors/membership/missed-outcomes.js";
const CONCLUSION = "actors/three-phase/conclusion.js";
const VOTE_COUNTER = "runtime/cluster/commit/vote-counter.js";
const REMOVAL = "test/actors/removal.test.js";
const SIMULATED = "test/cli/prove/simulation/forgetful.test.js";
const HISTORY = "test/actors/missed-outcomes.test.js";
const REAL = "test/runtime/cluster/maintenance/forgotten.long.test.js";

function forgotten(name: string, test: string, file: string, find: string, put: string): Mutant {
  return { name: `forgotten outcomes: ${name}`, test, patches: [{ file, find, put }] };
}

function restored(name: string, file: string, find: string, put: string): Mutant {
  return { name: `restored disk: ${name}`, faults: "restore", patches: [{ file, find, put }] };
}

/** The judge of restores must fail in each mode of the simulator if no node is ever refused. */
function unchecked(where: string, mode: Pick<Mutant, "protocol" | "membership">): Mutant {
  const refusal = "throw stale(this.#options.self, witness, commit);";
  return { ...restored(`VOUCH2, testimony is ignored${where}`, VOUCHING, refusal, ";"), ...mode };
}

function changed(name: string, file: string, find: string, put: string, faults: Mutant["faults"] = "operator"): Mutant {
  return { name: `operator: ${name}`, faults, patches: [{ file, find, put }] };
}

export const OPERATOR_MUTANTS: readonly Mutant[] = [
  forgotten("UP2, the horizon is not copied", SIMULATED, MISSED, "= horizon ? adopt", "= false ? adopt"),
  forgotten("UP6, the history counts as whole", HISTORY, MISSED, "positions.disown();", ""),
  forgotten("UP6, a bystander rules out", HISTORY, CONCLUSION, "return knows ?", 'return state.phase !== "blank" ?'),
  forgotten("UP6, the old view stays", REAL, MISSED, "= isChange(state.writes)", "= false"),
  restored("VOUCH1, no node is checked", VOUCHING, "options.epoch === 1 ? 0 : NEVER", "0"),
  restored("VOUCH1, a node acts while it waits", VOUCHING, "return this.#awaited.length > 0;", "return false;"),
  unchecked("", {}),
  unchecked(" in three-phase commit", { protocol: "3pc" }),
  unchecked(" with both protocols", { protocol: "mixed" }),
  unchecked(" by in-sync replicas", { protocol: "3pc", membership: "up-set" }),
  {
    name: "operator: VOTE2, a no vote is an abort without a record",
    test: "test/runtime/cluster/commit/vote-counter.test.js",
    patches: [{ file: VOTE_COUNTER, find: "finish?.(preparing.length === 0);", put: "finish?.(true);" }],
  },
  changed("ONE6, the commits of an only replica are unknown", BY_VOTES, " || wasAlone === true", ""),
  changed("POS8, positions do not rise", "actors/reads/positions.js", "const RAISE = 2 ** 35;", "const RAISE = 0;"),
  changed("POS9, a commit lies below a lost proposal", BY_VOTES, "env.floor ?? 0", "0"),
  changed("MEM1, a removal is not written to disk", CHANGES, 'else\n        yield* step("saveMembers", after);', ""),
  changed(
    "MEM2, the nodes do not learn of a new replica",
    CHANGES,
    'yield* step("enroll", after);\n    try {',
    "try {",
  ),
  changed(
    "MEM2, the last writes are not copied",
    CHANGES,
    'if (yield* step("renew", yield* epochOfNewStorage(node)))',
    "if (true)",
  ),
  {
    name: "operator: MEM3, members change while transactions are open",
    faults: "operator",
    patches: [{ file: STANDSTILL, find: "unrest.length + awaited.length === 0", put: "true" }],
  },
  {
    name: "operator: MEM4, a node that leaves is still needed",
    test: REMOVAL,
    patches: [{ file: STANDSTILL, find: "yield* rest(node);", put: "[];" }],
  },
  changed("MEM6, a repair does not wait for votes", CHANGES, "yield* awaitVotes(node);", ";", "repairs"),
  {
    name: "operator: MEM5, the last complete replica leaves",
    test: REMOVAL,
    patches: [
      { file: STANDSTILL, find: "lacks[index] === undefined", put: "true" },
      { file: CHANGES, find: "raised.length === 0", put: "false" },
    ],
  },
  {
    name: "operator: MEM11, new storage repeats an epoch",
    test: "test/cli/prove/simulation/operator.long.test.js",
    patches: [{ file: "actors/changes/new-epoch.js", find: "Math.max(", put: "Math.min(" }],
  },
  changed("MEM7, two changes run together", "actors/changes/work.js", "changesMembers(other) || ", "false && "),
  changed(
    "MEM8, a new log lacks the outcomes",
    REBUILT_LOG,
    "ends: [...ends.values()], horizon",
    "ends: [], horizon: null",
  ),
];
