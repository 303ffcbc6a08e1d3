/**
 * The programs that must observe something else than with the last release, because that release is wrong. After a release, set
 * `LAST_RELEASE` and empty the list.
 */

import type { Release } from "../runtime/released.js";
import type { ProgramName } from "./programs.js";

export const LAST_RELEASE: Release = "0.9.0";

/** `right` is an earlier release that observes the right values, or the values themselves. `changelog` is part of a line there. */
type Correction = { right: Release | readonly string[]; changelog: string };

export const CORRECTIONS: Partial<Record<ProgramName, Correction>> = {
  "24 clients download a file steadily from a server with a small heap": {
    right: "0.8.0",
    changelog: "A server no longer disconnects clients that read steadily",
  },
  "a Prisma begins each transaction with a restricted role": {
    right: "0.8.0",
    changelog: "A Prisma whose `$transaction` sets a role can be joined again",
  },
  "a request forgets its COMMIT while a timer sends jobs": {
    right: ["saw the forgotten transaction has ended: true", "exit code: 0", 'rows: [{"id":2}]'],
    changelog: "Ayes no longer keeps a forgotten transaction from timing out",
  },
  "a script stores names with apostrophes": {
    right: ["saw the exit code and the keys: [2,[]]", "exit code: 0"],
    changelog: "stored the statements between them as one value",
  },
};
