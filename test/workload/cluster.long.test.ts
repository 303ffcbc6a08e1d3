/** The job workload on a cluster. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["cluster"]);
