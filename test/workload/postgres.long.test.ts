/** The job workload on PostgreSQL, alone and with a cluster. CI runs this file on two versions of PostgreSQL. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["postgres", "cluster-postgres"]);
