/**
 * The entry of a process that checks whether any of these nodes runs elsewhere: LMDB may end it, or block it for
 * ten seconds.
 */

import { isOpenElsewhere } from "../../../../storage/lmdb/environment.js";

const isOpen = process.argv.slice(2).some(isOpenElsewhere);
process.exit(isOpen ? 1 : 0);
