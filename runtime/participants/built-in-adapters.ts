/** The list of the database adapters, for code that is not about one database. A new adapter adds itself here. */

import { POOL_CLOSED as MYSQL_POOL_CLOSED } from "./mysql/errors.js";
import { POOL_CLOSED as POSTGRES_POOL_CLOSED } from "./postgres/errors.js";

export const ADAPTERS = {
  /** These three texts are parts of error messages. */
  calls: "postgres(pool), mysql(pool), pglite(db) or sqlite(path)",
  example: "postgres(pool)",
  products: "PostgreSQL, MariaDB, MySQL or SQLite",
  /** The messages of closed pools. A custom participant that uses one of these drivers throws them too. */
  poolClosed: [POSTGRES_POOL_CLOSED, MYSQL_POOL_CLOSED] as readonly RegExp[],
};
