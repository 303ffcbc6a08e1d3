/** Tells which library has made the object in the option `transaction`, and words the refusals that all adapters share. */

import { AyesError } from "../../api/errors.js";
import { describe } from "../../support/json-shape.js";
import { hasAll, objectAt, propertyAt } from "./library-objects.js";

export type DatabaseKind = "PostgreSQL" | "MariaDB or MySQL" | "SQLite";
export type LibraryName = keyof typeof LIBRARIES;

type Library = {
  /** Methods that both the root object and a transaction have. */
  shape: readonly string[];
  /** Undefined for a database that Ayes has no adapter for. */
  kindOf(given: object): DatabaseKind | undefined;
  /** What to pass as `transaction`. */
  wanted: string;
};

/** By the names that Prisma, TypeORM and Knex use. */
const KINDS: Readonly<Record<string, DatabaseKind>> = {
  postgres: "PostgreSQL",
  postgresql: "PostgreSQL",
  mysql: "MariaDB or MySQL",
  mariadb: "MariaDB or MySQL",
  sqlite: "SQLite",
  sqlite3: "SQLite",
  "better-sqlite3": "SQLite",
};

/** The first library whose shape fits is the right one. */
const LIBRARIES = {
  Prisma: {
    shape: ["$queryRawUnsafe"],
    kindOf: (given) => KINDS[String(propertyAt(given, "_activeProvider") ?? "postgresql")],
    wanted: "the `tx` of `prisma.$transaction(async (tx) => ...)`",
  },
  Kysely: {
    shape: ["selectFrom", "executeQuery", "getExecutor"],
    kindOf: kindOfKysely,
    wanted: "the `trx` of `db.transaction().execute(async (trx) => ...)`",
  },
  Drizzle: {
    shape: ["$with", "selectDistinct", "transaction"],
    kindOf: (given) => {
      if (hasAll(given, ["refreshMaterializedView"])) return "PostgreSQL";
      return hasAll(given, ["execute"]) ? "MariaDB or MySQL" : "SQLite";
    },
    wanted: "the `tx` of `db.transaction((tx) => ...)`",
  },
  Knex: {
    shape: ["raw", "transaction", "queryBuilder"],
    kindOf: (given) => KINDS[String(propertyAt(given, "client", "dialect"))],
    wanted: "the `trx` of `knex.transaction(async (trx) => ...)`",
  },
  TypeORM: {
    shape: ["query"],
    kindOf: (given) => KINDS[String(propertyAt(dataSourceOf(given), "options", "type"))],
    wanted:
      "the `manager` of `dataSource.transaction(async (manager) => ...)`, or a QueryRunner after `startTransaction()`",
  },
  "postgres.js": {
    shape: ["unsafe"],
    kindOf: () => "PostgreSQL",
    wanted: "the `sql` of `sql.begin(async (sql) => ...)`",
  },
  PGlite: {
    shape: ["query", "exec"],
    kindOf: () => "PostgreSQL",
    wanted: "the `tx` of `db.transaction(async (tx) => ...)`",
  },
  "mysql2 or mariadb": {
    shape: ["query", "execute", "escapeId"],
    kindOf: () => "MariaDB or MySQL",
    wanted: "a connection from `pool.getConnection()` after `await connection.beginTransaction()`",
  },
  pg: {
    shape: ["query", "connect"],
    kindOf: () => "PostgreSQL",
    wanted: 'a client from `pool.connect()` after `await client.query("begin")`',
  },
  SQLite: {
    shape: ["prepare", "exec"],
    kindOf: () => "SQLite",
    wanted: 'the connection inside `db.transaction(() => ...)`, or after `db.exec("begin immediate")`',
  },
} satisfies Record<string, Library>;

export const NO_PRISMA_8 = "Ayes does not support Prisma 8, only Prisma 5 to 7";
/** Jobs, events and uploads take the option `transaction`, so this sentence must fit all three. */
export const NOT_WRITTEN = "This call has written nothing";
const OR_T = "Inside `app.transaction()`, use `t.send` for a job, and `{ transaction: t }` for an upload";

/** Throws `invalid` unless one of the `supported` libraries has made the object for this kind of database. */
export function recognize<Name extends LibraryName>(
  given: unknown,
  kind: DatabaseKind,
  supported: readonly Name[],
): Name {
  if (isOfPrisma8(given)) {
    throw refusal(
      `cannot be used: ${NO_PRISMA_8}`,
      "write the rows in a transaction of the driver, and pass that transaction",
    );
  }
  const name = libraryNameOf(Object(given));
  const next = (): string => `pass an open transaction of one of these libraries: ${supported.join(", ")}. ${OR_T}`;
  if (name === undefined) {
    // A string may be a URL with a password.
    const what = given instanceof Promise ? "a promise" : typeof given === "string" ? "a string" : undefined;
    const shown = what ?? (Object(given) === given ? "an object of an unknown library" : describe(given));
    throw refusal(`must be an open transaction, not ${shown}`, next());
  }
  const found = LIBRARIES[name].kindOf(Object(given));
  if (found !== kind) {
    const detail = `belongs to ${found ?? "another kind of database"}, but the jobs are stored in ${kind}`;
    throw refusal(detail, "pass a transaction on the database that holds the jobs");
  }
  const known = supported.find((one) => one === name);
  if (known === undefined) throw refusal(`is an object of ${name}, which Ayes does not support on ${kind}`, next());
  return known;
}

/** Recognizes the client and its transactions. The client also has the shape of a client of `pg`. */
export function isOfPrisma8(given: unknown): boolean {
  return "orm" in Object(given) && hasAll(Object(given), ["query", "execute", "transaction"]);
}

export function libraryNameOf(given: object): LibraryName | undefined {
  const names = Object.keys(LIBRARIES) as LibraryName[];
  return names.find((name) => hasAll(given, LIBRARIES[name].shape) && (name !== "TypeORM" || dataSourceOf(given)));
}

/** Whether this is a connection of a synchronous SQLite driver, or Drizzle on such a connection. */
export function isSynchronous(given: unknown): boolean {
  const name = libraryNameOf(Object(given));
  return (name === "Drizzle" ? libraryNameOf(Object(objectAt(given, "session", "client"))) : name) === "SQLite";
}

/** For a pool, and for the root object of an ORM. */
export function notATransaction(name: LibraryName): AyesError {
  return refusal(`is the pool or the root object of ${name}, not a transaction`, adviceFor(name));
}

/** In autocommit mode, the job would exist even if the application's other writes were rolled back. */
export function notOpen(name: LibraryName, cause?: unknown): AyesError {
  const next = `await the call before the transaction ends, and ${adviceFor(name)}`;
  const error = refusal("is not an open transaction: the transaction has not begun, or has already ended", next);
  return cause === undefined ? error : Object.assign(error, { cause });
}

function adviceFor(name: LibraryName): string {
  return `pass ${LIBRARIES[name].wanted}. ${OR_T}`;
}

function refusal(detail: string, next: string): AyesError {
  return new AyesError("invalid", `the option "transaction" ${detail}. ${NOT_WRITTEN}`, { next });
}

function kindOfKysely(db: object): DatabaseKind | undefined {
  const adapter = objectAt((db as { getExecutor(): object }).getExecutor(), "adapter");
  const hasReturning = propertyAt(adapter, "supportsReturning");
  if (propertyAt(adapter, "supportsTransactionalDdl")) return hasReturning ? "PostgreSQL" : undefined;
  return hasReturning ? "SQLite" : "MariaDB or MySQL";
}

/** TypeORM 0.3 calls the data source `connection`. */
function dataSourceOf(given: object): object | undefined {
  const source = hasAll(given, ["createQueryRunner"])
    ? given
    : Object(propertyAt(given, "dataSource") ?? propertyAt(given, "connection"));
  return hasAll(source, ["createQueryRunner"]) ? source : undefined;
}
