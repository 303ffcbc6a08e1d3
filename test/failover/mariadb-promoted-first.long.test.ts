/** MariaDB fails over, and its address moves after the replica is promoted. */

import { NO_MARIADB } from "../servers/mariadb-server.js";
import { NO_POSTGRES } from "../servers/postgres-server.js";
import { ReplicatedMariadb } from "./mariadb.js";
import { testFailover } from "./scenario.js";

testFailover({
  skip: NO_MARIADB || NO_POSTGRES,
  turn: 2,
  start: () => ReplicatedMariadb.start(),
  addressMoves: "after the promotion",
});
