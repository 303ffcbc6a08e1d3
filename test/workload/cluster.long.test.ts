/** The job workload on a cluster, alone and with a database. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["cluster", "cluster-postgres"]);
