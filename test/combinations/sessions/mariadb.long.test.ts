/** Runs the session cases of MariaDB. */

import { t } from "../../tap.js";
import { testSessions } from "./judge.js";
import { mysqlSubject } from "./mysql.js";

testSessions(t, mysqlSubject("MariaDB"), 1, 1);
