/** MariaDB fails over, and its address points at the replica while the replica is still read-only. */

import { NO_MARIADB } from "../servers/mariadb-server.js";
import { NO_POSTGRES } from "../servers/postgres-server.js";
import { ReplicatedMariadb } from "./mariadb.js";
import { testFailover } from "./scenario.js";

testFailover({
  skip: NO_MARIADB || NO_POSTGRES,
  turn: 1,
  start: () => ReplicatedMariadb.start(),
  addressMoves: "before the promotion",
});
