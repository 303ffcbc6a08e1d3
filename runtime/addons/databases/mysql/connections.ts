/** The connections that jobs use in MariaDB and MySQL. */

import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Ask, Row } from "../../../participants/sql-branch/key-branch.js";
import { notOpen } from "../application-transaction.js";
import type { ApplicationTransaction, Connections, Reserved } from "../connections.js";
import { ReservedConnection } from "../reserved-connection.js";
import type { Connection, Server } from "./connection.js";
import { connectionOf, type Enqueue } from "./drivers/application-transactions.js";
import { numberOf } from "./errors.js";
import { messagesOf, NO_TRANSACTION, REQUIRE_TRANSACTION } from "./session.js";

/** MySQL ignores a savepoint outside of a transaction, so its release fails there. */
const REQUIRE_SAVEPOINT = ["savepoint ayes_open", "release savepoint ayes_open"];
const NO_SAVEPOINT = 1305;

/** Runs statements outside of any transaction of the application. */
type AskOver = (connection: Connection, statements: readonly Statement[]) => Promise<readonly Row[]>;

export function connectionsTo(server: Server, askOver: AskOver): Connections {
  return {
    openTransactions: server.openTransactions,
    transactionOf: (given) => transactionOf(given, server),
    reserve: () => reserve(server, askOver),
  };
}

/** The application can send statements at any time, including ROLLBACK. None of them may run between the check and our statements. */
function transactionOf(given: unknown, server: Server): ApplicationTransaction {
  const { library, use, send: sendOwnWay } = connectionOf(given);
  const send = async (ask: Enqueue, statements: readonly Statement[]): Promise<readonly Row[]> => {
    try {
      const product = await server.productOf({ ask });
      if (sendOwnWay) return await sendOwnWay(product, statements);
      const check = product.isMariadb ? [REQUIRE_TRANSACTION] : REQUIRE_SAVEPOINT;
      return await sendTogether(ask, messagesOf(product, [...check, ...statements]));
    } catch (error) {
      throw numberOf(error) === NO_TRANSACTION || numberOf(error) === NO_SAVEPOINT ? notOpen(library) : error;
    }
  };
  return { ask: (statements) => use((ask) => send(ask, statements)), hold: () => use(async () => []) };
}

function reserve(server: Server, askOver: AskOver): Reserved {
  const reserved = ReservedConnection.of(server.spare);
  const ask: Ask = (statements) =>
    reserved.use(
      async ({ connection }) => askOver(await server.wrap(connection), statements),
      () => server.use((connection) => askOver(connection, statements)),
    );
  return { ask, release: reserved.hold() };
}

/**
 * MySQL has no blocks, so all statements enter the driver's queue at once. The driver continues after a failure, and therefore each
 * statement that writes must contain the dialect's `guardedZero`.
 */
async function sendTogether(ask: Enqueue, texts: readonly string[]): Promise<readonly Row[]> {
  let rows: readonly Row[] = [];
  for (const answer of await Promise.allSettled(texts.map((text) => ask(text)))) {
    if (answer.status === "rejected") throw answer.reason;
    if (answer.value.length > 0) rows = answer.value;
  }
  return rows;
}
