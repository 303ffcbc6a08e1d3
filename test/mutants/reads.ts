/** Planted bugs of what is read: by transaction functions, at one moment, and in ranges. */

import type { Mutant } from "./mutants.js";

const READERS = "actors/reads/readers.js";
const CHECK = "actors/data/check.js";
const HELD = "actors/waits/held-writes.js";
const NODE = "actors/node.js";
const STEADY = "test/golden/steady-writes.test.js";
const LOCKS = "actors/locks.js";
const GOLDEN = "test/golden/golden.test.js";
const TRANSACTIONS = "actors/transactions.js";

export const READS: readonly Mutant[] = [
  {
    // Among writers that look first it changes no outcome: they meet on the keys. But constraints rest on it.
    name: "a range that was read is not locked",
    patches: [{ file: LOCKS, find: "if (footprint.ranges.length > 0)", put: "if (false)" }],
  },
  {
    name: "a range that was read is not locked again at replay",
    test: GOLDEN,
    patches: [
      {
        file: TRANSACTIONS,
        find: "        this.#note(record);\n    }\n    /** The transactions of each role",
        put: "        this.#note({ ...record, ranges: [] });\n    }\n    /** The transactions of each role",
      },
    ],
  },
  {
    name: "a range that was read may be written under an undecided write of it",
    patches: [{ file: LOCKS, find: "        for (const range of ranges) {", put: "        for (const range of []) {" }],
  },
  {
    name: "a range has not changed while it has as many keys",
    patches: [
      {
        file: CHECK,
        find: "return check.version === versionOf(check.range, countIn(check.version), env);",
        put: "return countIn(check.version) === countIn(versionOf(check.range, countIn(check.version), env));",
      },
    ],
  },
  {
    name: "a key that came behind all that were in a range is not seen",
    patches: [{ file: CHECK, find: "env.scan(range, count + 1)", put: "env.scan(range, count)" }],
  },
  {
    name: "a snapshot of two moments",
    patches: [
      {
        file: READERS,
        find: "const changed = held && flawIn(held, env);",
        put: "const changed = undefined;",
      },
    ],
  },
  {
    name: "what was read before may be undecided when more is read",
    test: GOLDEN,
    patches: [
      { file: READERS, find: '...held.flatMap((check) => ("key" in check ? [check.key] : []))', put: "" },
      {
        file: READERS,
        find: 'const ranges = held.flatMap((check) => ("range" in check ? [check.range] : []));',
        put: "const ranges = [];",
      },
    ],
  },
  {
    name: "a page does not wait for an undecided write in it",
    patches: [{ file: READERS, find: "[...covered, ...ranges]", put: "ranges" }],
  },
  {
    name: "a read skips the locks that came after it",
    patches: [
      {
        file: READERS,
        find: "look(read, wait.covered, locks, env)",
        put: 'look({ ...read, consistency: "committed" }, [], locks, env)',
      },
    ],
  },
  {
    name: "a read builds its pages while it knows of a lock in them",
    test: STEADY,
    patches: [{ file: READERS, find: "waitFor(known)", put: "waitFor([])" }],
  },
  {
    name: "a read is woken while its lock is held",
    test: GOLDEN,
    patches: [{ file: READERS, find: "isLocked(wait.blocked, locks) ?", put: "false ?" }],
  },
  {
    name: "an overtaken read holds no writes",
    test: STEADY,
    patches: [{ file: READERS, find: "holdsUntil: holdOf(waiting, env)", put: "holdsUntil: undefined" }],
  },
  {
    name: "the hold of a read does not grow with its wait",
    test: STEADY,
    patches: [{ file: READERS, find: "2 * waitedMs", put: "0" }],
  },
  {
    name: "the hold of a read outlasts an in-doubt transaction",
    test: GOLDEN,
    patches: [{ file: READERS, find: "Math.min(2 * waitedMs, settings.inquireAfterMs)", put: "2 * waitedMs" }],
  },
  {
    name: "a read holds writes of keys that it does not need",
    test: GOLDEN,
    patches: [{ file: READERS, find: "if (needsAny(waiting, keys))", put: "if (true)" }],
  },
  {
    name: "a read holds the transaction that it waits for",
    test: GOLDEN,
    patches: [{ file: NODE, find: "&& isNew() &&", put: "&&" }],
  },
  {
    name: "a read does not hold the request to a coordinator with data",
    test: STEADY,
    patches: [{ file: HELD, find: 'body.protocol === "3pc"', put: "false" }],
  },
  {
    name: "a write is held behind a read for its whole deadline",
    test: STEADY,
    patches: [{ file: HELD, find: "now + body.deadlineMs / 2", put: "Infinity" }],
  },
  {
    name: "a write stays held after the read is answered",
    test: GOLDEN,
    patches: [{ file: HELD, find: "!this.#readers.isHolding(reader)", put: "false" }],
  },
  {
    name: "a message overtakes the write that a read holds",
    test: GOLDEN,
    patches: [{ file: HELD, find: "held ? this.#release([held]) : NONE", put: "NONE" }],
  },
  {
    name: "a failure overtakes the write that a read holds",
    test: GOLDEN,
    patches: [{ file: HELD, find: "return this.#release([...this.#held.values()]);", put: "return NONE;" }],
  },
  {
    name: "a read holds writes beyond its page",
    test: GOLDEN,
    patches: [{ file: READERS, find: "hasGrown ? asked", put: "true ? asked" }],
  },
  {
    name: "a read whose page keeps growing holds only that page",
    test: GOLDEN,
    patches: [{ file: READERS, find: "hasGrown ? asked", put: "false ? asked" }],
  },
  {
    name: "a version is used again after a delete",
    patches: [
      {
        file: "actors/vote.js",
        find: "writeOf(operation, txn,",
        put: 'writeOf(operation, operation.op !== "put" || sight.read(operation.key) ? txn : "new",',
      },
    ],
  },
  {
    name: "a simulated client does not ask what became of it, and tries under a new id",
    patches: [
      {
        file: "cli/prove/simulation/function-run.js",
        find: "const isOver = report?.standing.state",
        put: "if (!report) return this.#again();\n                const isOver = report?.standing.state",
      },
    ],
  },
  {
    name: "a lost answer is followed by another transaction under a new id",
    test: "test/runtime/engines/remote/lost-answers.test.js",
    patches: [{ file: "runtime/transactions/writes/send-loop.js", find: "failed?.txn", put: "undefined" }],
  },
];
