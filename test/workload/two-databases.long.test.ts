/** The job workload with the jobs in the deciding database, and in a database that votes. CI runs it on two versions of PostgreSQL. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["deciding", "voting"]);
