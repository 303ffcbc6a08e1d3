/** Tests rows of bounds for the exploration of one write. */

import { exploreRequests } from "../../../../cli/prove/exploration/report.js";
import type { RequestsOptions } from "../../../../cli/prove/exploration/requests/requests.js";
import { t } from "../../../tap.js";

/** A row differs from the default commit with two replicas, which neither crash nor forget. */
export function testRows(rows: Record<string, Partial<RequestsOptions>>): void {
  for (const [name, row] of Object.entries(rows)) {
    t.test(name, { timeout: 900_000 }, async (t) => {
      const { violation, distinctStates } = exploreRequests({ first: "counted", participants: 2, crashes: 0, ...row });
      t.equal(violation, null);
      t.ok(distinctStates > 100, `${distinctStates} states`);
    });
  }
}
