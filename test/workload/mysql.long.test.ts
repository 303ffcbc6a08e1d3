/** The job workload on MySQL and MariaDB. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["mysql", "mariadb"]);
