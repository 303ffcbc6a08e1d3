/** Runs the scenarios in shard 3 of the configurations whose first database is PGlite. */

import { t } from "../../tap.js";
import { testShard } from "../shards.js";

testShard(t, "PGlite", 3);
