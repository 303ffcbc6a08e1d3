/** Kills and freezes workers whose jobs are as hidden keys in a cluster or in etcd. */

import t from "tap";
import { testKills } from "./kill-test.js";

for (const name of ["open", "connect", "etcd"] as const) testKills(t, name);
