/** The connections that jobs use in MariaDB and MySQL. */

import type { Ask, Row } from "../database/adapter.js";
import { notOpen } from "../database/application-transaction.js";
import type { ApplicationTransaction, Connections, Reserved } from "../database/connections.js";
import { ReservedConnection } from "../database/reserved-connection.js";
import { type Connection, type Server, senderOf } from "./connection.js";
import { connectionOf } from "./drivers/application-transactions.js";
import { numberOf } from "./errors.js";

/** The number of the error that `REQUIRE_TRANSACTION` raises. The server has no error with this number. */
const NO_TRANSACTION = 45_001;
const REQUIRE_TRANSACTION = `if @@in_transaction = 0 and @@autocommit = 1 then
  signal sqlstate '25000' set mysql_errno = ${NO_TRANSACTION}, message_text = 'no transaction is open'; end if`;

/** Runs statements outside of any transaction of the application. */
type AskOver = (connection: Connection, statements: readonly string[]) => Promise<readonly Row[]>;

export class MysqlConnections implements Connections {
  readonly #server: Server;
  readonly #askOver: AskOver;

  constructor(server: Server, askOver: AskOver) {
    this.#server = server;
    this.#askOver = askOver;
  }

  /** MariaDB checks for the transaction in the same message. MySQL has no blocks, and needs another round trip. */
  transactionOf(given: unknown): ApplicationTransaction {
    const connection = connectionOf(given);
    const ask: Ask = async (statements) => {
      const isMariadb = await this.#server.isMariadb(connection);
      const send = senderOf(connection, isMariadb);
      if (!isMariadb && !(await connection.isInTransaction())) throw notOpen(connection.library);
      try {
        return await send(isMariadb ? [REQUIRE_TRANSACTION, ...statements] : statements);
      } catch (error) {
        throw numberOf(error) === NO_TRANSACTION ? notOpen(connection.library) : error;
      }
    };
    return { ask };
  }

  reserve(): Reserved {
    const reserved = ReservedConnection.of(this.#server.spare);
    const ask: Ask = (statements) =>
      reserved.use(
        async ({ connection }) => this.#askOver(await this.#server.wrap(connection), statements),
        () => this.#server.use((connection) => this.#askOver(connection, statements)),
      );
    return { ask, release: reserved.hold() };
  }
}
