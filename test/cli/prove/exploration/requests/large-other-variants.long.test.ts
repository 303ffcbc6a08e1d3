/** The variants that a coordinator leads, and one id under both protocols, while nodes forget. */

import { testRows } from "../rows.js";

testRows({
  "the textbook's commit with a crash": { first: "2pc", crashes: 1, forget: 1 },
  "the same with an id of the application, while all nodes forget": {
    first: "2pc",
    ownId: true,
    crashes: 1,
    forget: 3,
  },
  "three-phase commit with a crash": { first: "3pc", crashes: 1, forget: 1 },
  "one id under both protocols": { first: "3pc", bothProtocols: true, ownId: true, forget: 1 },
});
