/** The default commit while one node crashes and one forgets. */

import { testRows } from "../rows.js";

testRows({
  "a crash and a node that forgets": { crashes: 1, forget: 1 },
});
