/** PostgreSQL fails over, and its address moves after the standby is promoted. */

import { NO_POSTGRES } from "../servers/postgres-server.js";
import { ReplicatedPostgres } from "./postgres.js";
import { testFailover } from "./scenario.js";

testFailover({
  skip: NO_POSTGRES,
  turn: 2,
  start: () => ReplicatedPostgres.start(),
  addressMoves: "after the promotion",
});
