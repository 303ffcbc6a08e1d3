/** The job workload on PostgreSQL through an ORM. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["drizzle"]);
