/** Sends statements with parameters over a client of `pg` in one round trip. */

import { parametersOf, Reusable, type Statement } from "../../database/fragment.js";
import { call, propertyAt } from "../../database/library-objects.js";
import { argumentsOf, asOneText } from "../dialect.js";
import type { PreparedStatements } from "./pg-prepared.js";

/** What is used of a connection and of a query of `pg`. Cursors and streams are made of the same. */
export type PgConnection = {
  stream: { cork?(): void; uncork?(): void };
  parse(statement: { text: string }): void;
  bind(portal: object): void;
  describe(portal: object): void;
  execute(portal: object): void;
  sync(): void;
};
export type PgQuery = {
  text: string;
  callback?: (error: unknown, result?: unknown) => void;
  requiresPreparation(): boolean;
  submit(connection: PgConnection): unknown;
  handleRowDescription(...about: unknown[]): void;
  handleCommandComplete(...about: unknown[]): void;
  handleError(...about: unknown[]): void;
};

/** Undefined for `pg-native`, which hides the protocol, and before `pg` 8.2, whose messages overwrite each other in one `writer`. */
export function queryClassOf(client: object): (new (...given: unknown[]) => PgQuery) | undefined {
  const connection = propertyAt(client, "connection");
  return connection && !propertyAt(connection, "writer") ? Reflect.get(client.constructor, "Query") : undefined;
}

/** Resolves like `query` with a text of several statements. After a failure, the server skips the remaining statements. */
export async function sendAll(
  client: object,
  statements: readonly Statement[],
  prepared?: PreparedStatements,
): Promise<unknown> {
  const [only, second] = statements;
  if (only !== undefined && second === undefined && !(prepared && only instanceof Reusable))
    return call(client, "query", ...argumentsOf(only));
  const Query = statements.some((one) => parametersOf(one).length > 0) && queryClassOf(client);
  if (!Query) return call(client, "query", asOneText(statements));
  return new Promise((resolve, reject) => {
    const query = new Query(loggedText(statements));
    query.callback = (error, result) => (error ? reject(error) : resolve(result));
    query.submit = (connection) => {
      connection.stream.cork?.();
      for (const statement of statements) enqueue(connection, statement, prepared);
      connection.sync();
      connection.stream.uncork?.();
    };
    call(client, "query", query);
  });
}

/** What the tools that log or trace queries get to see. */
export function loggedText(statements: readonly Statement[]): string {
  return statements.map((statement) => argumentsOf(statement)[0]).join("; ");
}

export function enqueue(
  connection: PgConnection,
  statement: Statement,
  prepared: PreparedStatements | undefined,
): void {
  const [text, values] = argumentsOf(statement);
  const name = statement instanceof Reusable ? prepared?.nameOf(connection, text) : undefined;
  if (name === undefined) connection.parse({ text });
  connection.bind({ statement: name, values });
  connection.describe({ type: "P", name: "" });
  connection.execute({});
}
