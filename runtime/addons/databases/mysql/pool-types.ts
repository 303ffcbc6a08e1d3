/** The public types of pools. They import nothing, so the package needs no declarations of the drivers. */

/** A pool from `createPool` of `mysql2/promise`, `mysql2` or `mariadb`. */
export type MysqlPool =
  | { getConnection(): Promise<object> }
  | { getConnection(take: (error: unknown, connection: object) => void): unknown; promise(): object };

/** What the pool gives its own users. */
export type ConnectionOf<Pool> = Pool extends { getConnection(): Promise<infer Connection> }
  ? Connection
  : Pool extends { getConnection(take: (error: unknown, connection: infer Connection) => void): unknown }
    ? Connection
    : never;
