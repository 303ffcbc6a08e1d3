/** Planted bugs of keys with a time to live. */

import type { Mutant } from "./mutants.js";

const EXPIRY = "actors/data/expiry.js";
const BALLOT = "actors/vote.js";
const GOLDEN = "test/golden/golden.test.js";
const READERS = "actors/reads/readers.js";
const NODE = "actors/node.js";

export const EXPIRY_MUTANTS: readonly Mutant[] = [
  {
    name: "expiry by the local clock alone: a reader does not see what is past its instant",
    patches: [{ file: READERS, find: "env.expiries.dateOfRead(read.date)", put: "env.date" }],
  },
  {
    name: "expiry by the local clock alone: a participant says when",
    patches: [
      {
        file: BALLOT,
        find: "const { expiresAt } = lifetimeOf(operation, env.dropsExpiries ? undefined : seen);",
        put: "const expiresAt = operation.ttlMs && Math.ceil(env.now + operation.ttlMs);",
      },
    ],
  },
  {
    name: "a vote finds an expired key",
    patches: [{ file: BALLOT, find: "read: (key) => live.read(key)", put: "read: (key) => env.read(key)" }],
  },
  {
    name: "a late extension brings back a key that was found expired",
    patches: [{ file: BALLOT, find: "soonest.at <= env.expiries.upTo", put: "false" }],
  },
  {
    name: "a restarted replica forgets what it has found expired",
    test: GOLDEN,
    patches: [{ file: NODE, find: "new Expiries(options.reach?.expiredUpTo)", put: "new Expiries()" }],
  },
  {
    name: "a write leaves the old row in the index of expiries",
    patches: [{ file: EXPIRY, find: "before !== undefined && before !== after", put: "false" }],
  },
  {
    name: "a replica that catches up loses an expiry",
    test: "test/runtime/cluster/expiry/outages.test.js",
    patches: [{ file: "actors/membership/state-transfer.js", find: " && stored.expiresAt === undefined;", put: ";" }],
  },
  {
    name: "removals displace the outcomes of clients",
    test: "test/runtime/cluster/expiry/outages.test.js",
    patches: [
      {
        file: "actors/outcomes/ledger.js",
        find: "this.#finished.size - this.#removals.size",
        put: "this.#finished.size",
      },
    ],
  },
  {
    name: "a read waits for a removal",
    test: GOLDEN,
    patches: [{ file: READERS, find: "covered, locks, isRemoved)", put: "covered, locks)" }],
  },
  {
    // Harmless by itself: whatever is there instead is left alone. But then a promise is not what was judged.
    name: "an expiry does not hold what it leaves",
    test: GOLDEN,
    patches: [{ file: BALLOT, find: "writes.length < footprint.writes.length ?", put: "false ?" }],
  },
  {
    name: "a client loses its key to an expiry",
    test: GOLDEN,
    patches: [{ file: "actors/transactions.js", find: " || meetsExpiry(body, turn)", put: "" }],
  },
  {
    name: "an expiry removes what was put without a time to live",
    patches: [
      {
        file: EXPIRY,
        find: "    if (!due)\n        return [];",
        put: "    if (!due)\n        return env.read(key) ? [{ key, value: undefined, version }] : [];",
      },
    ],
  },
  {
    name: "an expiry leaves its row",
    patches: [
      {
        file: EXPIRY,
        find: "return [row, ...(isAsPut ? [key] : [])].map(",
        put: "return (isAsPut ? [key] : []).map(",
      },
    ],
  },
];
