/** The job workload on MySQL and MariaDB. */

import t from "tap";
import { testSetups } from "./short-runs.js";

testSetups(t, ["mysql", "mariadb"]);
