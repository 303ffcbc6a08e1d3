/** Planted bugs of job queues. The workload must find them by a rule that describes the bug. */

import type { FaultName } from "../workload/driver/faults.js";
import type { Mutant, Patch } from "./mutants.js";

const TABLES = "runtime/addons/jobs/tables";
const KEYS = "runtime/addons/jobs/keys";

function planted(name: string, rules: string[], patch: Patch, faults: FaultName[] = []): Mutant {
  const setup = patch.file.startsWith(KEYS) ? "etcd" : "sqlite";
  return { name: `jobs: ${name}`, patches: [patch], workload: { setup, faults, rules } };
}

export const JOB_MUTANTS: readonly Mutant[] = [
  planted("a heartbeat does not extend a lease in a table", ["lease"], {
    file: `${TABLES}/leases.js`,
    find: "l.lease = j.lease",
    put: "l.lease = 0",
  }),
  planted("a heartbeat does not extend a lease in keys", ["lease"], {
    file: `${KEYS}/lease-expiry.js`,
    find: "before && before.heartbeat === heartbeat",
    put: "before",
  }),
  planted(
    "the lease of a dead worker never expires",
    ["liveness"],
    {
      file: `${TABLES}/leases.js`,
      find: "!isHeld(job)",
      put: "false",
    },
    ["kill"],
  ),
  planted("a job that is handed back uses an attempt", ["repeated-run", "unused-attempt"], {
    file: `${TABLES}/endings.js`,
    find: "? attempt - 1",
    put: "? attempt",
  }),
  {
    name: "jobs: job.transaction commits without its lease in a table",
    patches: [
      {
        file: `${TABLES}/changes.js`,
        find: 'yield* underLease(home, job, change.kind === "hold" ? undefined : change, hasReplacement)',
        put: '(yield* underLease(home, job, change.kind === "hold" ? undefined : change, hasReplacement)) ?? []',
      },
    ],
    // The workload needs a freeze that begins just before this commit, and a dozen seeds can pass without one.
    test: "test/contract/job-store.test.js",
  },
  planted(
    "job.transaction commits without its lease in keys",
    ["exactly-once"],
    {
      file: `${KEYS}/sending/sender.js`,
      find: "(await transitions.finish(change)) || abortForLostLease(t)",
      put: "transitions.finish(change)",
    },
    ["freeze"],
  ),
  planted(
    "a late worker ends the lease of its successor",
    ["fencing"],
    {
      file: `${KEYS}/transitions.js`,
      find: "job?.lease === lease ? job : undefined",
      put: "job",
    },
    ["freeze"],
  ),
  planted("a handler completes a job that was cancelled", ["cancel"], {
    file: `${TABLES}/endings.js`,
    find: 'const isRunning = state === "running";',
    put: "const isRunning = true;",
  }),
  planted("the newest job of a group runs first", ["group-order"], {
    file: `${TABLES}/settling.js`,
    find: "order by turn, number limit 1",
    put: "order by turn, number desc limit 1",
  }),
  planted("a job does not wait for its group", ["group-overlap"], {
    file: `${KEYS}/groups.js`,
    find: "isFirst: last === undefined",
    put: "isFirst: true",
  }),
  planted("globalConcurrency ignores the leases in a table", ["global-concurrency"], {
    file: `${TABLES}/claims.js`,
    find: "leases: Number(leases)",
    put: "leases: 0",
  }),
  planted("globalConcurrency ignores the leases in keys", ["global-concurrency"], {
    file: `${KEYS}/limits.js`,
    find: "await this.#leasesIn(leases, globalConcurrency)",
    put: "0",
  }),
  planted("the rate limit counts a batch as one claim", ["rate-limit"], {
    file: `${TABLES}/claims.js`,
    find: "log.add(counted)",
    put: "log.add(1)",
  }),
  planted("the id of a finished job does not deduplicate in a table", ["deduplication"], {
    file: `${TABLES}/sending/inserts.js`,
    find: 'stored("deduplicates_until")',
    put: "0",
  }),
  planted("the id of a finished job does not deduplicate in keys", ["deduplication"], {
    file: `${KEYS}/transitions.js`,
    find: "this.#reserveId(job);",
    put: "",
  }),
  planted("the replacement of a running job is forgotten", ["lost", "liveness"], {
    file: `${KEYS}/transitions.js`,
    find: "this.#updateRunning(running, { isReplaced: true });",
    put: "",
  }),
];
