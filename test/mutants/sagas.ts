/** Planted bugs of sagas. The random handlers or the workload must find each of them. */

import type { Mutant } from "./mutants.js";

type Finder = Pick<Mutant, "test" | "workload">;

const RANDOM_HANDLERS: Finder = { test: "test/runtime/addons/jobs/sagas/replay.test.js" };
const SHAPES: Finder = { test: "test/runtime/addons/jobs/sagas/shapes.long.test.js" };
const COMMITS: Finder = { test: "test/runtime/addons/jobs/pending-commits.long.test.js" };
const TREES: Finder = { test: "test/runtime/addons/jobs/sagas/trees.long.test.js" };

function workload(rule: string, operations = ["saga", "reuse"]): Finder {
  return { workload: { setup: "sqlite", faults: [], operations, rules: [rule] } };
}

function planted(name: string, finder: Finder, file: string, find: string, put: string): Mutant {
  return { name: `sagas: ${name}`, patches: [{ file: `runtime/addons/jobs/sagas/${file}.js`, find, put }], ...finder };
}

export const SAGA_MUTANTS: readonly Mutant[] = [
  planted(
    "a replay settles steps in the order of the code",
    RANDOM_HANDLERS,
    "attempt/journal",
    "this.order.load(rows);",
    "",
  ),
  planted(
    "a handled error after the return fails the job",
    RANDOM_HANDLERS,
    "attempt/suspension",
    'this.state = "ending";',
    'this.state = "ending"; for (const step of this.#open) step.isForgotten = true;',
  ),
  planted("a replay repeats a final failure", RANDOM_HANDLERS, "attempt/steps", "thrown !== undefined", "false"),
  planted(
    "a replay repeats a finished step",
    workload("saga"),
    "attempt/steps",
    "isFinal(reached.row)",
    'kind !== "step" && isFinal(reached.row)',
  ),
  planted("only the newest compensation runs", workload("compensation"), "transitions", "!sent.pivot", "false"),
  planted(
    "job.cancel compensates nothing",
    workload("compensation"),
    "sagas",
    'await sagas.cancel(job, change.keepMs, change.kind === "cancel" && change.isRemoval);',
    'if (change.kind === "cancel") await sagas.cancel(job, change.keepMs);',
  ),
  planted(
    "sagas share their idempotency keys",
    workload("idempotency-key"),
    "attempt/journal",
    "this.#installation, this.run, name",
    "this.#installation, name",
  ),
  planted(
    "the children of a dead-lettered parent go on",
    workload("children-stop"),
    "states",
    "return stops !== undefined;",
    'return stops === "all";',
  ),
  planted(
    "a compensation does not wait for a child's handler",
    workload("children-first"),
    "states",
    "lease !== undefined && !lease.isExpired",
    "false",
  ),
  planted(
    "a parent undoes a child that has undone itself",
    workload("compensation"),
    "teardown",
    "isUndone || !mayHaveStarted(child)",
    "!mayHaveStarted(child)",
  ),
  planted(
    "a retry leaves the cancelled children",
    workload("repair"),
    "failures",
    "return !hasSucceeded(row);",
    "return false;",
  ),
  planted(
    "a strict retry reopens a final failure",
    workload("final-failure", ["outage"]),
    "failures",
    "return row.followedBy !== undefined;",
    "return false;",
  ),
  planted(
    "a fallback during the clean-up handles nothing",
    SHAPES,
    "attempt/received-failures",
    "next <= lastOther",
    "false",
  ),
  planted("a prepared step resolves", COMMITS, "attempt/steps", "!outcome.row?.txn", "true"),
  planted("a prepared database holds up no job", COMMITS, "sagas", "transactionsOf(job).length > 0", "false"),
  planted("a refused step counts as reached", SHAPES, "attempt/steps", "this.#used.delete(name);", ";"),
  planted("a cancelled child starts", TREES, "ancestors", "return !located?.lease?.isCancelled;", "return true;"),
  planted("a grandchild misses the stop of its root", TREES, "ancestors", "above.mayBeCancelled", "false"),
  planted(
    "a child waits in the group of its ancestor",
    workload("bookkeeping"),
    "ancestors",
    "if (!holder)",
    "if (true)",
  ),
  planted(
    "internal jobs use the rate limit",
    workload("bookkeeping"),
    "../tables/claims",
    "!internalKindOf(id)",
    "true",
  ),
  planted(
    "the backoff of a step hides its error",
    workload("step-retries"),
    "../tables/endings",
    "ending.stepError && errorsWith(held, ending.stepError)",
    "undefined",
  ),
  planted("a cancelled job keeps its id", workload("reused-id"), "../tables/endings", "...ID_FREED,", ""),
  planted(
    "an event reaches the next job with the id",
    workload("event"),
    "events",
    "return job?.sentAt !== sentTo;",
    "return false;",
  ),
];
