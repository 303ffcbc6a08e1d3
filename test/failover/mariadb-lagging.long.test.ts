/** MariaDB fails over, and its address points at a replica that has not yet applied the last transactions. */

import { NO_MARIADB } from "../servers/mariadb-server.js";
import { NO_POSTGRES } from "../servers/postgres-server.js";
import { ReplicatedMariadb } from "./mariadb.js";
import { testFailover } from "./scenario.js";

testFailover({
  skip: NO_MARIADB || NO_POSTGRES,
  turn: 0,
  start: () => ReplicatedMariadb.start(),
  beforeOrders: (database) => database.stopApplying(),
  addressMoves: "before the promotion",
});
