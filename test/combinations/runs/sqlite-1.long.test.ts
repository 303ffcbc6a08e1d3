/** Runs the scenarios in shard 1 of the configurations whose first database is SQLite. */

import { t } from "../../tap.js";
import { testShard } from "../shards.js";

testShard(t, "SQLite", 1);
