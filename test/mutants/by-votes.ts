/** Planted bugs of commits by votes, which a client counts itself. */

import type { Mutant } from "./mutants.js";

const BY_VOTES = "actors/two-phase/variants/by-votes.js";
const COORDINATOR = "actors/two-phase/coordinator.js";
const EARLIER = "actors/two-phase/variants/earlier-runs.js";
const JOINT = "actors/two-phase/variants/joint-ballot.js";
const STATE = "actors/two-phase/coordinator-state.js";
const FIRST_SENDS = "runtime/engines/first-sends.js";
const SERVER = "test/runtime/engines/remote/first-sends.test.js";
const EXPLORER = "test/cli/prove/exploration/requests.long.test.js";
const DEFAULT = "the default commit with a crash";

export const BY_VOTES_MUTANTS: readonly Mutant[] = [
  {
    name: "by votes: a client commits before all have promised",
    test: EXPLORER,
    only: DEFAULT,
    patches: [
      {
        file: "actors/two-phase/variants/vote-count.js",
        find: "return yes.length === participants.length",
        put: "return yes.length > 0",
      },
    ],
  },
  {
    name: "by votes: a coordinator presumes an abort of what it has no record of",
    test: EXPLORER,
    only: DEFAULT,
    patches: [
      {
        file: BY_VOTES,
        find: 'return (phase === "blank" || phase === "working" || phase === "asking") && ',
        put: "return false && ",
      },
    ],
  },
  {
    name: "by votes: an abort is told before it is on disk, though all may promise yet",
    test: EXPLORER,
    only: DEFAULT,
    patches: [
      { file: COORDINATOR, find: "{ record, forced }, state.yes)", put: "{ record, forced: false }, state.yes)" },
      {
        file: STATE,
        find: 'rests: stage(state) === "finished"',
        put: "rests: false",
      },
    ],
  },
  {
    name: "by votes: a commit that a coordinator has found is not forced, and its client gives up",
    test: EXPLORER,
    only: DEFAULT,
    patches: [{ file: COORDINATOR, find: "forced = true)", put: "forced = state.attempt !== 0)" }],
  },
  {
    name: "by votes: some promises are enough for a coordinator",
    test: EXPLORER,
    only: DEFAULT,
    patches: [{ file: BY_VOTES, find: "promised.silent.length === 0", put: "promised.silent.length <= 1" }],
  },
  {
    name: "by votes: an id that comes again gets no answer from those that have promised it",
    test: "test/golden/golden.test.js",
    patches: [{ file: EARLIER, find: 'if (phase === "prepared" && way === "counted")', put: "if (false)" }],
  },
  {
    name: "by votes: an id that comes again is ruled out after a restart, though it may have committed",
    test: EXPLORER,
    only: DEFAULT,
    patches: [{ file: BY_VOTES, find: "return !isFresh && (", put: "return false && (" }],
  },
  {
    name: "by votes: another request under a lost id gets the answer",
    test: "test/golden/golden.test.js",
    patches: [{ file: STATE, find: "if (!isOther(state, said))", put: "if (true)" }],
  },
  {
    name: "by votes: who has lost a key to a commit whose end is on its way is refused",
    test: "test/golden/golden.test.js",
    patches: [{ file: "actors/transactions.js", find: "if (winner !== undefined)", put: "if (false)" }],
  },
  {
    name: "by votes: promises decide, though their abort may have been forgotten",
    test: "test/actors/by-votes.test.js",
    patches: [{ file: BY_VOTES, find: ' && promised.memory === "unseen"', put: "" }],
  },
  {
    name: "by votes: a replica that has prepared for a client learns of an abort that is not on disk",
    test: EXPLORER,
    only: DEFAULT,
    patches: [
      {
        file: BY_VOTES,
        find: "say.answer(state, target, attempt), rests: true",
        put: "say.answer(state, target, attempt)",
      },
    ],
  },
  {
    name: "server: a late first send is counted",
    test: EXPLORER,
    only: DEFAULT,
    patches: [{ file: FIRST_SENDS, find: "if (connection.overtaken.delete(txn))", put: "if (false)" }],
  },
  {
    name: "server: a repeated send does not wait for the first",
    test: EXPLORER,
    only: DEFAULT,
    patches: [{ file: FIRST_SENDS, find: 'if (state === "running")', put: "if (false)" }],
  },
  {
    name: "server: a question does not stop a late first send",
    patches: [
      {
        file: FIRST_SENDS,
        find: "this.#overtake(txn);\n        return this.#sends.has",
        put: "return this.#sends.has",
      },
    ],
  },
  {
    name: "server: an id that was sent before on this connection is new",
    test: SERVER,
    patches: [{ file: FIRST_SENDS, find: "|| txn <= connection.newest || !is", put: "|| !is" }],
  },
  {
    name: "server: an id of another connection is new",
    test: SERVER,
    patches: [{ file: FIRST_SENDS, find: "|| programIn(txn) !== name ", put: "" }],
  },
  {
    name: "server: a first send that waits in the server is not found",
    test: SERVER,
    patches: [{ file: FIRST_SENDS, find: "return this.#sends.has(txn) || this.#given.has(txn)", put: "return false" }],
  },
  {
    name: "server: a repeated send that waits in the server is not found",
    test: SERVER,
    patches: [{ file: FIRST_SENDS, find: " || this.#given.has(txn)", put: "" }],
  },
  {
    name: "joint: a part is run again while the whole is in doubt",
    test: "test/golden/golden.test.js",
    patches: [{ file: "actors/transactions.js", find: "if (this.#openParts.has(body.txn) || ", put: "if (" }],
  },
  {
    name: "joint: the whole is promised though a part has run",
    test: "test/golden/golden.test.js",
    patches: [
      {
        file: "actors/transactions.js",
        find: 'if (rule === "always" && parts.every(',
        put: "if (true || parts.every(",
      },
    ],
  },
  {
    name: "joint: each part is judged as if it were the only one",
    test: "test/golden/golden.test.js",
    patches: [{ file: JOINT, find: "this.#latest.set(write.key, write)", put: "write" }],
  },
  {
    name: "joint: the changes do not name the whole",
    test: "test/actors/by-votes.test.js",
    patches: [{ file: JOINT, find: "[...earlier.writes, markOf(prepare)]", put: "earlier.writes" }],
  },
];
