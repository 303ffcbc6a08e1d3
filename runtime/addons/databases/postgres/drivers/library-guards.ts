/**
 * What a function gets of the transaction of a library: an object of the library's own kind, by which every statement passes a
 * gate. The library keeps the other one, to end the transaction with.
 */

import { readFile } from "node:fs/promises";
import { deferred } from "../../../../async/deferred.js";
import { type Gate, passPieces, refused, refusing } from "../../../../participants/sql-branch/statement-gate.js";
import { type Call, callAsIs, lend, type Refuse } from "../../lent-connection.js";
import { call, propertyAt } from "../../library-objects.js";
import { KYSELY_EXECUTOR, requireMembers } from "../../private-members.js";
import { showsSavepoints } from "./drizzle.js";
import { guardCursor, guardKyselyStream, reportCursorFailure } from "./library-streams.js";
import { GuardedClient } from "./pg-guarded-client.js";

export type Guard = (tx: object, gate: Gate) => object;

/** Drizzle has a session over the object of a driver. In version 1, the constructor takes the relations instead of the schema. */
export const guardDrizzle: Guard = (tx, gate) => {
  requireMembers("Drizzle transaction", tx);
  const { session, dialect, schema, nestedIndex } = tx as Record<string, object> & { session: object };
  const client = guardDriver(Reflect.get(session, "client"), gate);
  const guarded = Object.assign(Object.create(Reflect.getPrototypeOf(session)), session, { client });
  const relations = propertyAt(tx, "_", "relations");
  const models = [...(relations ? [relations] : []), ...(relations && !("schema" in tx) ? [] : [schema])];
  const handle: object = Reflect.construct(tx.constructor, [dialect, guarded, ...models, nestedIndex]);
  const begin: (work: unknown, ...more: unknown[]) => unknown = Reflect.get(handle, "transaction");
  const transaction = (work: (inner: object) => unknown, ...more: unknown[]): unknown =>
    gate.undoLog[showsSavepoints(tx) ? "enclose" : "nest"](
      (nested) => begin.call(handle, nested, ...more),
      (inner) => work(guardDrizzle(inner, gate)),
    );
  return Object.assign(handle, { transaction });
};

function guardDriver(client: object, gate: Gate): object {
  if (typeof Reflect.get(client, "unsafe") === "function") return guardPostgresJs(client, gate);
  if (typeof Reflect.get(client, "exec") === "function") return guardPglite(client, gate);
  return new GuardedClient(client, gate).handle;
}

/** TypeORM has a query runner over a client of `pg`. Subscribers get the guarded one, too. */
export const guardTypeorm: Guard = (manager, gate) => {
  const runner: object = Reflect.get(manager, "queryRunner");
  requireMembers("TypeORM query runner", runner);
  const ignore = { value: async () => undefined };
  const guarded = Object.create(runner, { release: ignore, releasePostgresConnection: ignore });
  const broadcaster = Reflect.construct(Reflect.get(runner, "broadcaster").constructor, [guarded]);
  const databaseConnection = new GuardedClient(Reflect.get(runner, "databaseConnection"), gate).handle;
  Object.assign(runner, { broadcaster });
  Object.assign(guarded, { broadcaster, databaseConnection });
  const source = Reflect.get(manager, "dataSource") ?? Reflect.get(manager, "connection");
  const handle = call(source, "createEntityManager", guarded) as object;
  const begin: (...given: unknown[]) => unknown = Reflect.get(handle, "transaction");
  const transaction = (...given: unknown[]): unknown => {
    const work = given.at(-1);
    if (typeof work !== "function") return begin.apply(handle, given);
    return gate.undoLog.enclose(
      (last) => begin.apply(handle, given.with(-1, last)),
      (inner) => work(inner),
    );
  };
  return Object.assign(guarded, { manager: Object.assign(handle, { transaction }) }).manager;
};

/** Does nothing, but has Kysely make a new transaction object. */
const NO_PLUGIN = {
  transformQuery: ({ node }: { node: unknown }) => node,
  transformResult: async ({ result }: { result: unknown }) => result,
};

export const guardKysely: Guard = (tx, gate) => {
  requireMembers("Kysely transaction", tx);
  requireMembers("Kysely executor", call(tx, "getExecutor"));
  const guarded = call(tx, "withPlugin", NO_PLUGIN) as object;
  const executor = call(guarded, "getExecutor") as object;
  const provideConnection = (use: (connection: object) => unknown) =>
    call(call(tx, "getExecutor") as object, "provideConnection", (connection: object) => {
      // A stream holds the connection until its reader goes on, unless it is cut off.
      const cutOff = deferred();
      return Promise.race([use(lendKysely(connection, gate, cutOff.resolve)), cutOff.promise]);
    });
  const gated = call(executor, "withConnectionProvider", { provideConnection }) as object;
  for (const name of KYSELY_EXECUTOR) {
    Object.assign(executor, { [name]: (...given: unknown[]) => call(gated, name, ...given) });
  }
  return guarded;
};

function lendKysely(connection: object, gate: Gate, onCutOff: () => void): object {
  const send = sending(gate, (query) => {
    const { sql } = query as { sql: string };
    return { ...(query as object), sql: gate.pass(sql) };
  });
  const refuse: Refuse = (error, { method }) => (method === "streamQuery" ? failing(error) : refused(error));
  const sendOrStream: Call = (form, method, given) => {
    if (method === "streamQuery")
      return guardKyselyStream(send(form, method, given) as AsyncIterableIterator<unknown>, gate, onCutOff);
    // Kysely releases its connection after a rejection, but not after an exception. Only a compiled query has SQL to check.
    const hasSql = typeof propertyAt(given[0], "sql") === "string";
    return refusing(() => (hasSql ? send(form, method, given) : callAsIs(form, method, given)));
  };
  return lend(connection, { gate, ignored: [], call: sendOrStream, refuse });
}

/** Calls a method with what its first value has become, and notes how that ends. */
function sending(gate: Gate, passed: (asked: unknown) => unknown): Call {
  return (form, method, [asked, ...more]) => {
    const answer = call(form, String(method), passed(asked), ...more);
    return answer instanceof Promise ? gate.note(answer) : answer;
  };
}

function failing(error: unknown): AsyncIterableIterator<never> {
  return { next: () => refused(error), [Symbol.asyncIterator]: () => failing(error) };
}

/** PGlite: also its tagged texts, and its own way to roll back. */
export const guardPglite: Guard = (tx, gate) => {
  const send = sending(gate, (asked) => {
    if (Array.isArray(asked)) return passPieces(asked, gate);
    return typeof asked === "string" ? gate.pass(asked) : asked;
  });
  const sendOrRollBack: Call = (form, method, given) =>
    method === "rollback" ? send(form, "exec", ["rollback"]) : send(form, method, given);
  return lend(tx, { gate, ignored: [], call: sendOrRollBack });
};

type Sql = (...given: unknown[]) => unknown;
/** A query of postgres.js, which its handler sends when somebody waits for it. `parts`: it is a batch of others. */
type Query = { strings: readonly string[]; parts?: readonly Query[]; handler: Send; reject(error: unknown): void };
type Send = (query: Query) => unknown;

export const guardPostgresJs: Guard = (sql, gate) => {
  const own: Readonly<Record<PropertyKey, Sql>> = {
    rollback: () => refusing(() => call(sql, "unsafe", gate.pass("rollback"))),
  };
  return guardScope(sql, gate, own);
};

/** `own` replaces methods of the driver: those of a savepoint end nothing else. */
function guardScope(sql: object, gate: Gate, own: Readonly<Record<PropertyKey, Sql>>): object {
  const begin =
    (method: Sql) =>
    (...given: unknown[]) => {
      const work = given.at(-1);
      const start = (last: unknown): unknown => Reflect.apply(method, sql, given.with(-1, last));
      return refusing(() => {
        gate.requireOpen();
        if (typeof work !== "function") return Reflect.apply(method, sql, given);
        return gate.undoLog
          .nest(start, (inner: object) => work(guardSavepoint(inner, gate)))
          .finally(gate.expectAnswer());
      });
    };
  return new Proxy(sql as Sql, {
    apply: (_, that, given) => guardQuery(Reflect.apply(sql as Sql, that, given), gate),
    get(_, key) {
      const value: unknown = Reflect.get(sql, key);
      if (typeof value !== "function") return value;
      if (Object.hasOwn(own, key)) return own[key];
      if (key === "prepare") return () => lateRefusal(gate) ?? gate.pass("prepare transaction");
      if (key === "notify") return (...given: unknown[]) => lateRefusal(gate) ?? Reflect.apply(value, sql, given);
      // A timer can call this late, when it would cancel our commit.
      if (key === "cancel") return () => (gate.isClosed ? undefined : Reflect.apply(value, sql, []));
      if (key === "savepoint" || key === "begin") return begin(value as Sql);
      if (key === "file") return (...given: unknown[]) => fileQuery(sql, gate, given);
      return Object.assign((...given: unknown[]) => guardQuery(Reflect.apply(value, sql, given), gate), value);
    },
  });
}

function lateRefusal(gate: Gate): unknown {
  return refusing(() => gate.requireOpen());
}

/** After `sql.rollback()`, a savepoint of postgres.js can end without an error. */
function guardSavepoint(sql: object, gate: Gate): object {
  const undo = gate.undoLog.mark();
  const rollback = (): unknown => {
    undo();
    return call(sql, "rollback");
  };
  return guardScope(sql, gate, { rollback: () => lateRefusal(gate) ?? rollback() });
}

function guardQuery(made: unknown, gate: Gate): unknown {
  const query = made as Partial<Query> | undefined;
  // A query of Bun's driver has neither member.
  if (made instanceof Promise && (query?.handler || query?.strings)) requireMembers("postgres.js query", made);
  if (typeof query?.handler !== "function") return made;
  reportCursorFailure(query);
  const { handler } = query;
  const send: Send = (sent) => {
    try {
      for (const part of sent.parts ?? [sent]) part.strings = passPieces(part.strings, gate);
    } catch (error) {
      return sent.reject(error);
    }
    Promise.prototype.then.call(sent, undefined, (error) => gate.noteFailure(error));
    // The promise of a cursor that is iterated never settles.
    if (Reflect.get(sent, "cursorRows") === undefined) {
      const answered = gate.expectAnswer();
      Promise.prototype.then.call(sent, answered, answered);
    } else guardCursor(sent, gate);
    return handler(sent);
  };
  return Object.assign(query, { handler: Object.assign(send, handler) });
}

/** Reads the file itself: the driver would do so behind the gate. */
function fileQuery(sql: object, gate: Gate, [path, ...more]: readonly unknown[]): unknown {
  const query = guardQuery(call(sql, "unsafe", "", ...more), gate) as Query;
  const { handler } = query;
  const send = async (sent: Query) => {
    const answered = gate.expectAnswer();
    try {
      handler(Object.assign(sent, { strings: [await readFile(String(path), "utf8")] }));
    } catch (error) {
      sent.reject(error);
    }
    answered();
  };
  return Object.assign(query, { handler: Object.assign(send, handler) });
}
