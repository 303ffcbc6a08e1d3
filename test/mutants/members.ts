/** Planted bugs in changes of members. */

import type { Mutant } from "./mutants.js";

const CLUSTER = "runtime/cluster";
const MACHINES = "test/machines/members.long.test.js";

function mutant(name: string, test: string, file: string, find: string, put: string): Mutant {
  return { name: `members: ${name}`, test, patches: [{ file, find, put }] };
}

export const MEMBER_MUTANTS: readonly Mutant[] = [
  mutant(
    "one peer confirms a read",
    MACHINES,
    `${CLUSTER}/machines/neighbours.js`,
    "return isComplete ?",
    "return isComplete || newest.size > 0 ?",
  ),
  mutant(
    "storage of an earlier generation votes",
    MACHINES,
    `${CLUSTER}/machines/enrolment.js`,
    "generationOf(self, told) <= generationOf(self, known)",
    "true",
  ),
  mutant(
    "the identity of new storage arrives first",
    "test/crash/replicas/own-disk.test.js",
    `${CLUSTER}/maintenance/placement.js`,
    "entriesOf(source).reverse()",
    "entriesOf(source)",
  ),
  mutant(
    "a coordinator refuses its old list of participants",
    "test/crash/replicas/killed-change.long.test.js",
    `${CLUSTER}/data-folder/cluster-file.js`,
    "Object.hasOwn(generations, node)",
    "false",
  ),
];
