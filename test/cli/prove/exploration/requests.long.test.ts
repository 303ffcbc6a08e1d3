/** One write with its repeated sends and questions, in each variant, while nodes crash or forget. `requests/` has larger bounds. */

import { testRows } from "./rows.js";

testRows({
  "the default commit with a crash": { crashes: 1 },
  "the default commit with a node that forgets": { forget: 1 },
  "a batch": { first: "batch" },
  "the textbook's commit with nodes that forget": { first: "2pc", forget: 3 },
  "a coordinator on another machine, which forgets alone": { first: "2pc", forget: 3, forgetsAlone: true, ownId: true },
  "three-phase commit with nodes that forget": { first: "3pc", forget: 3 },
  "one id under both protocols": { bothProtocols: true },
  "an id of the application under both protocols": { first: "3pc", bothProtocols: true, ownId: true },
});
