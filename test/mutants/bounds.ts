/** Planted bugs in the limits that keep one stuck part from taking the others down. */

import type { Mutant, Patch } from "./mutants.js";

const SIMULATED = "test/cli/prove/simulation/bounds.long.test.js";
const BACKLOGS = "test/runtime/cluster/routing/backlogs.long.test.js";
const WATCHDOG = "test/runtime/nodes/supervisor/watchdog.test.js";
const LONG_TURNS = "test/runtime/nodes/supervisor/long-turns.long.test.js";
const GOLDEN = "test/golden/golden.test.js";
const ROUTER = "runtime/cluster/routing/router.js";

const NO_BACKOFF: Patch = { file: "actors/transactions.js", find: "backoff?.limit(output, turn) ?? ", put: "" };
const NO_WINDOW: Patch = {
  file: "runtime/cluster/routing/backlogs.js",
  find: "this.full.add(node);",
  put: "{}",
};

function bound(name: string, test: string, only: string, ...patches: Patch[]): Mutant {
  return { name: `bounds: ${name}`, test, only, patches };
}

export const BOUND_MUTANTS: readonly Mutant[] = [
  { name: "bounds: BACK1, no backoff", patches: [NO_BACKOFF] },
  bound("BACK1, no backoff in a long outage", SIMULATED, "one replica", NO_BACKOFF),
  bound("BACK2, a coordinator without its register takes every write", SIMULATED, "a register", {
    file: "actors/transactions.js",
    find: "turn.register === undefined || !this.backoff",
    put: "true",
  }),
  bound("BACK3, the copy to a hung replica goes on", SIMULATED, "in-sync replicas stop copying", {
    file: "actors/membership/membership.js",
    find: "!local.mayRepeat(this.#sponsor.newcomer)",
    put: "false",
  }),
  bound("no backlog is ever full, in the simulator", SIMULATED, "three-phase commit", NO_WINDOW),
  bound("no backlog is ever full", BACKLOGS, "a hung coordinator", NO_WINDOW),
  bound("a replica that catches up stops the writes", BACKLOGS, "in-sync replicas", {
    file: ROUTER,
    find: "this.#missed.has(node)",
    put: "true",
  }),
  bound("a node that only waits for a vote confirms nothing", BACKLOGS, "more than a backlog of writes can wait", {
    file: ROUTER,
    find: "this.#outbox.onAnswer(body, source);",
    put: "{}",
  }),
  {
    name: "bounds: a congested socket drops envelopes",
    test: "test/contract/transport.test.js",
    patches: [{ file: "runtime/network/congestion.js", find: "!hasData(body)", put: `body.txn === "last"` }],
  },
  bound("the watchdog sees no work", LONG_TURNS, "the watchdog spares a replica during a long vote", {
    file: "runtime/nodes/supervisor/watchdog.js",
    find: "isRunnable || workedMs > 0 || pageReads !== before.pageReads",
    put: "false",
  }),
  bound(
    "the watchdog takes an idle replica for a working disk",
    WATCHDOG,
    "a node that waits for its disk is ended only",
    {
      file: "runtime/nodes/supervisor/watchdog.js",
      find: "!other || this.#isProbing",
      put: "!other",
    },
  ),
  bound("no read waits for room", "test/runtime/cluster/routing/overload.long.test.js", "reads wait", {
    file: "runtime/cluster/routing/outbox.js",
    find: "this.#queries.add([node], query);",
    put: "",
  }),
  bound("an id from a fast clock ends all batches", GOLDEN, "forget-an-id-from-a-fast-clock", {
    file: "actors/transactions.js",
    find: "this.evidenceOf(part, turn)",
    put: "this.evidenceOf(part)",
  }),
  bound("an id from a fast clock ends all holds", GOLDEN, "reads-an-id-from-a-fast-clock", {
    file: "actors/node.js",
    find: `evidenceOf(body.txn, turn).says === "unseen"`,
    put: `evidenceOf(body.txn).says === "unseen"`,
  }),
];
