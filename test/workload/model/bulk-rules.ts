/** What the bulk actions must report for jobs that no worker touches. */

import type { Rules } from "./rule.js";

/** A sweep sends two delayed jobs and a ready job to a group, and one job outside of that group. */
export const SWEPT = { cancelled: 1, due: 2, listed: 2, removed: 3, left: 0, spared: true };

export const BULK_RULES: Rules = {
  *bulk({ calls }) {
    for (const { name, operation, reported, answer } of calls.values()) {
      if (operation === "sweep" && reported === "committed" && answer !== JSON.stringify(SWEPT))
        yield [`the bulk actions of call ${name} have counted ${answer} instead of ${JSON.stringify(SWEPT)}`];
    }
  },
};
