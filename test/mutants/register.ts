/** Planted bugs of decisions at a register, and in a store. */

import type { Mutant } from "./mutants.js";

const REGISTER = "actors/two-phase/variants/register.js";
const EARLIER = "actors/two-phase/variants/earlier-runs.js";
const BY_STORE = "actors/two-phase/variants/by-store.js";
const EXPLORER = "test/cli/prove/exploration/exploration-register.test.js";
const CONVERSATIONS = "test/golden/golden.test.js";

export const REGISTER_MUTANTS: readonly Mutant[] = [
  {
    name: "register: the last writer wins",
    test: EXPLORER,
    patches: [{ file: REGISTER, find: "first ?? claim", put: "claim" }],
  },
  {
    name: "register: nobody is asked before a commit is told",
    test: EXPLORER,
    patches: [{ file: REGISTER, find: "if (state.yes.length === 0)", put: "if (true)" }],
  },
  {
    name: "register: the wish to commit is not forced",
    test: EXPLORER,
    patches: [{ file: REGISTER, find: "records: [{ record, forced: true }]", put: "records: [{ record }]" }],
  },
  {
    name: "register: a participant never asks it",
    test: EXPLORER,
    patches: [{ file: REGISTER, find: "register === undefined || hasTime(state, env)", put: "true" }],
  },
  {
    name: "register: a participant asks it before its coordinator is late",
    test: CONVERSATIONS,
    patches: [{ file: REGISTER, find: "register === undefined || hasTime(state, env)", put: "register === undefined" }],
  },
  {
    name: "register: a coordinator that has lost its log presumes an abort",
    test: CONVERSATIONS,
    patches: [
      {
        file: REGISTER,
        find: 'return state.phase === "blank" ?',
        put: "return false ?",
      },
    ],
  },
  {
    name: "register: an entry goes while a participant is in doubt",
    test: CONVERSATIONS,
    patches: [
      {
        file: REGISTER,
        find: "return step[1].records.length > 0 ?",
        put: "return true ?",
      },
    ],
  },
  {
    name: "register: a claim that comes late is written",
    test: "test/runtime/cluster/decisions/register-link.test.js",
    patches: [
      {
        file: "runtime/nodes/transport/register-link.js",
        find: "{ key: mark, changed },",
        put: "",
      },
    ],
  },
  {
    name: "store: a coordinator takes the promises of all for a commit",
    test: EXPLORER,
    patches: [{ file: EARLIER, find: 'phase === "prepared" && way === "store"', put: "false" }],
  },
  {
    name: "store: a participant in doubt asks nobody who has it",
    test: EXPLORER,
    patches: [{ file: BY_STORE, find: "env.judge === undefined", put: "true" }],
  },
  {
    name: "store: its commit is told without an answer of those that have joined since",
    test: CONVERSATIONS,
    patches: [{ file: BY_STORE, find: 'state.phase === "working" && ', put: "false && " }],
  },
  {
    name: "store: a commit is forgotten when one replica has it on disk",
    test: "test/runtime/engines/commit/store-claims.test.js",
    patches: [
      {
        file: "runtime/cluster/commit/last-resource-decisions.js",
        find: "settling?.silent.size === 0",
        put: "settling",
      },
    ],
  },
];
