/** The default commit with more crashes, more replicas and more nodes that forget. */

import { testRows } from "../rows.js";

testRows({
  "two crashes": { crashes: 2 },
  "three replicas and a crash": { participants: 3, crashes: 1 },
  "all nodes forget": { forget: 3 },
});
