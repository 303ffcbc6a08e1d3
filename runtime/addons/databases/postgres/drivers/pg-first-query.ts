/** Sends the first query of a function in one message with what begins its transaction: neither is run without the other. */

import type { Statement } from "../../../../participants/sql-branch/fragment.js";
import { call } from "../../library-objects.js";
import { asOneText } from "../dialect.js";
import { enqueue, type PgConnection, type PgQuery, queryClassOf, submitQuery } from "./pg-pipeline.js";
import { PreparedStatements } from "./pg-prepared.js";

type Take = (error: unknown, result?: unknown) => void;

/** `fail` is called before anything else is sent when the transaction has not begun. */
export function sendFirst(client: object, begin: readonly Statement[], given: readonly unknown[], fail: Take): unknown {
  const Query = queryClassOf(client);
  if (!Query || !isPlain(given)) {
    // The client sends one query after the other.
    call(client, "query", asOneText(begin), (error: unknown) => error && fail(error));
    return call(client, "query", ...given);
  }
  const query = new Query(...given);
  const methods = beginning(query, begin, fail, PreparedStatements.of(client));
  if (query.callback) return submitQuery(client, query, methods);
  return new Promise((resolve, reject) => {
    query.callback = (error, result) => (error ? reject(error) : resolve(result));
    submitQuery(client, query, methods);
  }).catch((error: object) => {
    // As the client does it: else the error would not say where the program has sent it.
    Error.captureStackTrace(error);
    throw error;
  });
}

/** Whether it is a text, perhaps with values. One with a name is prepared once, and a cursor has messages of its own. */
function isPlain([asked, more]: readonly unknown[]): boolean {
  const { text, values, name, submit, rows } = Object(typeof asked === "string" ? { text: asked } : asked);
  const isGiven = [values, more].every((one) => one === undefined || typeof one === "function" || Array.isArray(one));
  return typeof text === "string" && isGiven && name === undefined && submit === undefined && rows === undefined;
}

function beginning(
  query: PgQuery,
  begin: readonly Statement[],
  fail: Take,
  prepared: PreparedStatements | undefined,
): Partial<PgQuery> & ThisType<PgQuery> {
  const { submit, handleRowDescription, handleCommandComplete, handleError } = query;
  let left = begin.length;
  let before = "";
  let isSent = false;
  return {
    submit(connection: PgConnection) {
      if (!this.requiresPreparation()) {
        before = `${asOneText(begin)}; `;
        isSent = true;
        return submit.call(Object.create(this, { text: { value: before + this.text } }), connection);
      }
      connection.stream.cork?.();
      try {
        for (const statement of begin) enqueue(connection, statement, prepared);
        return submit.call(this, connection);
      } finally {
        connection.stream.uncork?.();
        isSent = true;
      }
    },
    handleRowDescription(...about: unknown[]) {
      if (left <= 0) handleRowDescription.apply(this, about);
    },
    handleCommandComplete(...about: unknown[]) {
      left -= 1;
      if (left < 0) handleCommandComplete.apply(this, about);
    },
    handleError(error: { position?: string }, ...more: unknown[]) {
      // A value that cannot be sent is no answer of the server.
      if (isSent && left > 0) fail(error);
      if (error.position) error.position = String(Number(error.position) - before.length);
      handleError.call(this, error, ...more);
    },
  };
}
