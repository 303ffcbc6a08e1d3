/**
 * The programs that must observe something else than with the last release, because that release is wrong. After a release, set
 * `LAST_RELEASE` and empty the list.
 */

import type { Release } from "../runtime/released.js";
import type { ProgramName } from "./programs.js";

export const LAST_RELEASE: Release = "0.6.0";

/** `right` is an earlier release that observes the right values, or the values themselves. `changelog` is part of a line there. */
type Correction = { right: Release | readonly string[]; changelog: string };

const asBefore = (changelog: string): Correction => ({ right: "0.5.0", changelog });

export const CORRECTIONS: Partial<Record<ProgramName, Correction>> = {
  "Bun's SQL commits and rolls back": asBefore("accepts Bun's `SQL`"),
  "a listener handles the failure of a stream": asBefore("A handled error of a Knex stream"),
  "a stream outlives its transaction": {
    right: ["saw libraries whose reader takes a part for the whole: []", "exit code: 0"],
    changelog: "A loop over a cursor of postgres.js 3",
  },
  "the queries that an unused database adds to a job": asBefore("A second database costs a job"),
};
