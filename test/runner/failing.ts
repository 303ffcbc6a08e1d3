/** `suite.test.ts` runs this file to see where a failure is reported. The compiler drops the empty lines, so the numbers differ. */

import { t } from "../tap.js";

t.same({ stock: 1 }, { stock: 2 });
