/** Transactions of Knex. One has a client of its own, which sends the end of the transaction as well as all statements. */

import { errorMonitor } from "node:events";
import { type Gate, refused } from "../../../../participants/sql-branch/statement-gate.js";
import { call } from "../../library-objects.js";
import { requireMembers } from "../../private-members.js";
import type { Guard } from "./library-guards.js";
import { GuardedClient } from "./pg-guarded-client.js";

type Send = (connection: object, ...more: unknown[]) => unknown;
type End = (value?: unknown) => unknown;
type Work = (tx: object) => unknown;

/** By these Knex ends a transaction itself; anything else comes from the function. */
const [COMMIT, ROLLBACK] = [Symbol("commit"), new Error("the transaction was rolled back")];

export function beginKnex(db: object, work: Work, config: object | undefined): unknown {
  const run = async (tx: object) => {
    try {
      await work(tx);
    } catch {
      throw ROLLBACK;
    }
    return COMMIT;
  };
  return call(db, "transaction", run, config);
}

/** Runs a text in the transaction, over its connection, or outside of any. */
export async function runKnex(at: object, text: string, parameters: string[] = []): Promise<unknown> {
  const client: object = Reflect.get(at, "client");
  // Knex has placeholders of its own. Each of ours occurs once, and in order.
  if (!Reflect.get(client, "transacting"))
    return parameters.length > 0
      ? call(at, "raw", text.replaceAll(/\$\d+(?=::text)/g, "?"), parameters)
      : call(at, "raw", text);
  return call((await call(client, "acquireConnection")) as object, "query", text, parameters);
}

export const guardKnex: Guard = (tx, gate) => {
  requireMembers("Knex transaction", tx);
  let isEnding = false;
  guardClient(Reflect.get(tx, "client"), gate, () => isEnding);
  const ending = (name: "commit" | "rollback") => {
    const end: End = Reflect.get(tx, name);
    return (value?: unknown) => {
      if (value !== COMMIT && value !== ROLLBACK) return Promise.resolve(call(tx, "raw", name));
      isEnding = true;
      try {
        return end(value);
      } finally {
        isEnding = false;
      }
    };
  };
  return Object.assign(tx, { commit: ending("commit"), rollback: ending("rollback") });
};

/** Has the client send all by a guarded connection, and so those of the transactions within it. */
function guardClient(client: object, gate: Gate, isEnding = () => false): void {
  const guardedBy = (send: Send): Send => {
    return (connection, ...more) =>
      Reflect.apply(send, client, [isEnding() ? connection : new GuardedClient(connection, gate).handle, ...more]);
  };
  const begin: (work: Work, ...more: unknown[]) => unknown = Reflect.get(client, "transaction");
  const transaction = (work: Work, ...more: unknown[]) => {
    try {
      gate.requireOpen();
    } catch (error) {
      return refused(error);
    }
    const guarded = (inner: object) => {
      answered();
      requireMembers("Knex savepoint", nested);
      guardClient(Reflect.get(inner, "client"), gate);
      // Knex has already sent this statement. The end of the savepoint passes the gate.
      gate.undoLog.noteSavepoint(String(Reflect.get(nested, "txid")).toLowerCase());
      return work(inner);
    };
    const nested: object = Object(gate.undoLog.enclose((last) => begin.call(client, last, ...more), guarded));
    const answered = gate.expectAnswer();
    call(nested, "once", "query-error", answered);
    return nested;
  };
  const [_query, sendStream] = [guardedBy(Reflect.get(client, "_query")), guardedBy(Reflect.get(client, "_stream"))];
  const _stream: Send = (connection, query, rows, ...more) => {
    // Knex passes errors on to `rows`. That of a stream which Ayes cuts off must not end the process for lack of a listener.
    call(Object(rows), "on", errorMonitor, () => {
      if (gate.streams.error) call(Object(rows), "once", "error", () => undefined);
    });
    return sendStream(connection, query, rows, ...more);
  };
  Object.assign(client, { _query, _stream, transaction });
}
