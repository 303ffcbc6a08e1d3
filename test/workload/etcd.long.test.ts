/** The job workload on etcd, alone and with a database. */

import { t } from "../tap.js";
import { testSetups } from "./short-runs.js";

testSetups(t, ["etcd", "etcd-postgres"]);
