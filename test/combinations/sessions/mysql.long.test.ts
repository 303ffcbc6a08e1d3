/** Runs the session cases of MySQL. */

import { t } from "../../tap.js";
import { filterExpectedWarnings } from "../warnings.js";
import { testSessions } from "./judge.js";
import { mysqlSubject } from "./mysql.js";

filterExpectedWarnings();
testSessions(t, mysqlSubject("MySQL"), 1, 1);
