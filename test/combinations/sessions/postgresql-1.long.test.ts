/** Runs shard 1 of the session cases of PostgreSQL. */

import { t } from "../../tap.js";
import { testSessions } from "./judge.js";
import { POSTGRES } from "./postgres.js";

testSessions(t, POSTGRES, 1, 1);
