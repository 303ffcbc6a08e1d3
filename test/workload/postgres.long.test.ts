/** The job workload on PostgreSQL, with a driver and through an ORM. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["postgres", "drizzle"]);
