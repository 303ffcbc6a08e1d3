/** Sends statements with parameters over a client of `pg` in one round trip. */

import { parametersOf, Reusable, type Statement } from "../../../../participants/sql-branch/fragment.js";
import { call, propertyAt } from "../../library-objects.js";
import { hasMember, PRIVATE_MEMBERS } from "../../private-members.js";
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
  readonly text: string;
  name?: string;
  callback?: (error: unknown, result?: unknown) => void;
  requiresPreparation(): boolean;
  submit(connection: PgConnection): unknown;
  handleRowDescription(...about: unknown[]): void;
  handleCommandComplete(...about: unknown[]): void;
  handleError(...about: unknown[]): void;
};

const recognized = new WeakSet<object>();

/** Undefined for `pg-native`, which hides the protocol, and before `pg` 8.2, whose messages overwrite each other in one `writer`. */
export function queryClassOf(client: object): (new (...given: unknown[]) => PgQuery) | undefined {
  if (!recognized.has(client) && PRIVATE_MEMBERS["pg protocol"].optional.every((member) => hasMember(client, member)))
    recognized.add(client);
  return recognized.has(client) && !propertyAt(client, "connection", "writer")
    ? Reflect.get(client.constructor, "Query")
    : undefined;
}

/**
 * Passes a query with methods of our own to the client. Tracers wrap `query`. They may make the text read-only, or pass on a shallow copy
 * that has a comment in its text and no prototype. So the methods must use `this`, and must not assign to the text.
 */
export function submitQuery(client: object, query: PgQuery, methods: Partial<PgQuery> & ThisType<PgQuery>): void {
  const prototype: PgQuery = Object.getPrototypeOf(query);
  const { submit = prototype.submit, handleError = prototype.handleError } = methods;
  // The client calls one of these two methods first.
  const restoring = <Given extends unknown[]>(method: (...given: Given) => unknown) =>
    function (this: PgQuery, ...given: Given): unknown {
      return method.apply(Object.setPrototypeOf(this, prototype), given);
    };
  // A client in pipeline mode refuses a copy. Tracers copy no query that has a name, and the empty name is that of the unnamed statement.
  if (propertyAt(client, "pipeline")) query.name = "";
  call(
    client,
    "query",
    Object.assign(query, methods, { submit: restoring(submit), handleError: restoring(handleError) }),
  );
}

/** Resolves like `query` with a text of several statements. After a failure, the server skips the remaining statements. */
export async function sendAll(
  client: object,
  statements: readonly Statement[],
  prepared?: PreparedStatements,
): Promise<unknown> {
  const [only, second] = statements;
  // With the option `binary`, the client would ask for binary results, in which it garbles numbers.
  const isPlain = !(prepared && only instanceof Reusable) && !propertyAt(client, "binary");
  if (only !== undefined && second === undefined && isPlain) return call(client, "query", ...argumentsOf(only));
  const Query = statements.some((one) => parametersOf(one).length > 0) && queryClassOf(client);
  if (!Query) return call(client, "query", asOneText(statements));
  return new Promise((resolve, reject) => {
    const rendered = statements.map(argumentsOf);
    const query = new Query(rendered.map(([text]) => text).join("; "));
    query.callback = (error, result) => (error ? reject(error) : resolve(result));
    const submit = (connection: PgConnection): void => {
      connection.stream.cork?.();
      statements.forEach((statement, index) => void enqueue(connection, statement, prepared, rendered[index]));
      connection.sync();
      connection.stream.uncork?.();
    };
    submitQuery(client, query, { submit });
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
  [text, values]: ReturnType<typeof argumentsOf> = argumentsOf(statement),
): void {
  const name = statement instanceof Reusable ? prepared?.nameOf(connection, text) : undefined;
  if (name === undefined) connection.parse({ text });
  connection.bind({ statement: name, values });
  connection.describe({ type: "P", name: "" });
  connection.execute({});
}
