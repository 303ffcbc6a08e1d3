/** Runs the scenarios in shard 2 of the configurations whose first database is MariaDB. */

import { t } from "../../tap.js";
import { testShard } from "../shards.js";

testShard(t, "MariaDB", 2);
