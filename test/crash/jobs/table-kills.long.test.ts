/** Kills and freezes workers whose jobs are in the tables of a database. */

import t from "tap";
import { testKills } from "./kill-test.js";

for (const name of ["join", "join-voting", "transaction"] as const) testKills(t, name);
