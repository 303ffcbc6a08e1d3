/**
 * The entry of a process that checks whether any of these nodes runs elsewhere: LMDB may end it, or block it for
 * ten seconds.
 */

import { writeSync } from "node:fs";
import { isOpenElsewhere } from "../../../storage/lmdb/environment.js";
import { endAtOnce } from "../../support/child-programs.js";

if (process.argv.slice(2).some(isOpenElsewhere)) writeSync(1, "open");
endAtOnce();
