/** PostgreSQL fails over, and its address points at the standby before the standby is promoted. */

import { NO_POSTGRES } from "../servers/postgres-server.js";
import { ReplicatedPostgres } from "./postgres.js";
import { testFailover } from "./scenario.js";

testFailover({
  skip: NO_POSTGRES,
  turn: 1,
  start: () => ReplicatedPostgres.start(),
  addressMoves: "before the promotion",
});
