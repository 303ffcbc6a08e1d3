/** One write with its repeated sends and questions, in each variant, while nodes crash or forget. */

import { exploreRequests } from "../../../../cli/prove/exploration/report.js";
import type { RequestsOptions } from "../../../../cli/prove/exploration/requests/requests.js";
import { gateSample, takesAll } from "../../../sample.js";
import { t } from "../../../tap.js";

/** A row differs from the default commit with two replicas, which neither crash nor forget. */
type Rows = Record<string, Partial<RequestsOptions>>;

const SMALL: Rows = {
  "the default commit with a crash": { crashes: 1 },
  "the default commit with a node that forgets": { forget: 1 },
  "a batch": { first: "batch" },
  "the textbook's commit with nodes that forget": { first: "2pc", forget: 3 },
  "an id of the application with nodes that forget": { first: "2pc", forget: 3, ownId: true },
  "three-phase commit with nodes that forget": { first: "3pc", forget: 3 },
  "one id under both protocols": { bothProtocols: true },
  "an id of the application under both protocols": { first: "3pc", bothProtocols: true, ownId: true },
};

/** Each of these rows takes minutes. `.ci/run --all` runs this file with `--every-case`. */
const LARGE: Rows = {
  "two crashes": { crashes: 2 },
  "three replicas and a crash": { participants: 3, crashes: 1 },
  "all nodes forget": { forget: 3 },
  "a crash and a node that forgets": { crashes: 1, forget: 1 },
  "the textbook's commit with a crash": { first: "2pc", crashes: 1, forget: 1 },
  "the same with an id of the application, while all nodes forget": {
    first: "2pc",
    ownId: true,
    crashes: 1,
    forget: 3,
  },
  "three-phase commit with a crash": { first: "3pc", crashes: 1, forget: 1 },
  "both protocols and a node that forgets": { first: "3pc", bothProtocols: true, ownId: true, forget: 1 },
};

for (const [name, row] of gateSample(Object.entries({ ...SMALL, ...(takesAll && LARGE) }), { first: 1 })) {
  t.test(name, { timeout: 900_000 }, async (t) => {
    const { violation, distinctStates } = exploreRequests({ first: "counted", participants: 2, crashes: 0, ...row });
    t.equal(violation, null);
    t.ok(distinctStates > 100, `${distinctStates} states`);
  });
}
