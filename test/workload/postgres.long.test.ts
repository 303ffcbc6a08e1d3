/** The job workload on PostgreSQL, through its driver and through an ORM. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["postgres", "drizzle"]);
