/** The job workload on engines that run inside the application. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["sqlite", "open-postgres"]);
