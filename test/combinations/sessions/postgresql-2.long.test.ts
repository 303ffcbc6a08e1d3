/** Runs shard 2 of the session cases of PostgreSQL. */

import { t } from "../../tap.js";
import { filterExpectedWarnings } from "../warnings.js";
import { testSessions } from "./judge.js";
import { POSTGRES } from "./postgres.js";

filterExpectedWarnings();
testSessions(t, POSTGRES, 2, 3);
