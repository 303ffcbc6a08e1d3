/** The job workload on a cluster, with PostgreSQL and alone. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["cluster-postgres", "cluster"]);
