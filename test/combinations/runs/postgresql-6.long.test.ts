/** Runs the scenarios in shard 6 of the configurations whose first database is PostgreSQL. */

import { t } from "../../tap.js";
import { testShard } from "../shards.js";

testShard(t, "PostgreSQL", 6);
