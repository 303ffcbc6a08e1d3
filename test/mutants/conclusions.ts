/** Planted bugs of conclusions, which take effect before they are durable. */

import type { Mutant } from "./mutants.js";

const LMDB = "storage/lmdb/lmdb.js";
const LOOP = "runtime/nodes/loop.js";
const CONTRACT = "test/contract/storage.test.js";
const TURNS = "test/runtime/nodes/loop.test.js";

export const CONCLUSION_MUTANTS: readonly Mutant[] = [
  {
    name: "a conclusion is acknowledged before it is durable",
    patches: [{ file: "actors/two-phase/participant-state.js", find: 'rests: "long"', put: "rests: false" }],
  },
  {
    name: "what has taken effect is left out of the next commit",
    patches: [
      {
        file: "storage/memory.js",
        find: "[...taken.rows, ...logged, ...rows]",
        put: "[...logged, ...rows]",
      },
    ],
  },
  {
    name: "the record of a conclusion is written without its data",
    test: CONTRACT,
    patches: [
      {
        file: "storage/lmdb/change-table.js",
        find: "for (const [number, taken] of this.#taken)",
        put: "for (const [number, taken] of [])",
      },
    ],
  },
  {
    name: "the data of a conclusion is written without its record",
    test: CONTRACT,
    patches: [{ file: LMDB, find: "taken.length > 0 ? [...taken, ...records] : records", put: "records" }],
  },
  {
    name: "a reader is shown what a crash takes back",
    test: TURNS,
    patches: [{ file: "actors/reads/counts.js", find: "shows: true", put: "shows: undefined" }],
  },
  {
    name: "a follower is told a position that is not durable",
    test: TURNS,
    patches: [{ file: "actors/reads/followers.js", find: "shows: true", put: "shows: undefined" }],
  },
  {
    name: "what rests leaves though its commit failed",
    test: TURNS,
    patches: [{ file: LOOP, find: "return this.#lazy.length === 0 && !storage.owes;", put: "return true;" }],
  },
  {
    name: "other threads take a key for free before they can read its data",
    test: "test/runtime/cluster/reads/signals.test.js",
    patches: [{ file: "runtime/nodes/state/signals.js", find: "if (frame !== undefined)", put: "if (true)" }],
  },
  {
    name: "signals: what the only replica writes counts as free",
    test: "test/runtime/cluster/reads/signals.test.js",
    patches: [{ file: "runtime/nodes/state/signals.js", find: "if (!isNews)", put: "if (true)" }],
  },
  {
    name: "a content goes before the deletion of its file is durable",
    test: "test/runtime/nodes/node-contents.test.js",
    patches: [{ file: "runtime/nodes/state/node-contents.js", find: " || this.#storage.owes", put: "" }],
  },
];
