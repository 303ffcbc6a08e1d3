/** Tells which library has made the object in the option `transaction`, and words the refusals that all adapters share. */

import { AyesError } from "../../api/errors.js";
import { describe } from "../../support/json-shape.js";
import { messageOf } from "../../support/thrown-values.js";
import { call, hasAll, objectAt, prisma8Plan, propertyAt } from "./library-objects.js";

export type DatabaseKind = "PostgreSQL" | "MariaDB or MySQL" | "SQLite";
export type LibraryName = keyof typeof LIBRARIES;

type Library = {
  /** Methods that both the root object and a transaction have. */
  shape: readonly string[];
  /** Where other libraries have the same shape, a refusal names this library only if the object has one of these members too. */
  signs?: readonly string[];
  /** Undefined for a database that Ayes has no adapter for. */
  kindOf(given: object): DatabaseKind | undefined;
  /** What to pass as `transaction`. */
  wanted: string;
};

/** By the names that Prisma, TypeORM, Knex and Sequelize use. */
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
  // Its client also has the shape of a client of `pg`.
  "Prisma 8": {
    shape: ["query", "execute"],
    kindOf: (given) =>
      hasAll(objectAt(given, "raw"), ["sql"])
        ? KINDS[String(propertyAt(prisma8Plan(given, ["select 1"]), "meta", "target"))]
        : undefined,
    wanted: "the `tx` of `db.transaction(async (tx) => ...)`",
  },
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
      if (!hasAll(given, ["execute"])) return "SQLite";
      const dialect = Reflect.get(objectAt(given, "dialect", "constructor"), Symbol.for("drizzle:entityKind"));
      return /^(?:MsSql|Gel)/.test(String(dialect)) ? undefined : "MariaDB or MySQL";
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
  Sequelize: {
    shape: [],
    kindOf: (given) => KINDS[String(call(sequelizeOf(given) ?? given, "getDialect"))],
    wanted: "the `transaction` of `sequelize.transaction(async (transaction) => ...)`",
  },
  "postgres.js": {
    shape: ["unsafe"],
    signs: ["typed"],
    kindOf: () => "PostgreSQL",
    wanted: "the `sql` of `sql.begin(async (sql) => ...)`",
  },
  PGlite: {
    shape: ["query", "exec"],
    signs: ["sql", "closed"],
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
    signs: ["escapeIdentifier", "totalCount"],
    kindOf: () => "PostgreSQL",
    wanted: 'a client from `pool.connect()` after `await client.query("begin")`',
  },
  SQLite: {
    shape: ["prepare", "exec"],
    kindOf: () => "SQLite",
    wanted: 'the connection inside `db.transaction(() => ...)`, or after `db.exec("begin immediate")`',
  },
} satisfies Record<string, Library>;

/** Clients that Ayes cannot use, and whose methods resemble those of the `LIBRARIES`. */
const LOOKALIKES: Readonly<Record<string, (given: object) => boolean>> = {
  "bun:sqlite": (given) => hasAll(given, ["query", "prepare", "exec", "fileControl"]),
  "Bun's SQL": (given) => hasAll(given, ["unsafe", "commitDistributed"]),
  "the package sqlite3": (given) => hasAll(given, ["prepare", "exec", "each"]),
  "the package mysql": (given) => hasAll(given, ["query", "escapeId"]) && !("execute" in given || "batch" in given),
  "Sequelize 7": (given) => hasAll(given, ["afterCommit", "afterRollback", "getConnection"]),
  // No member proves that a version marks its ended transactions as version 6 does.
  "another version of Sequelize than 6": (given) =>
    hasAll(given, ["afterCommit"]) &&
    sequelizeOf(given) !== undefined &&
    !String(propertyAt(given, "sequelize", "constructor", "version")).startsWith("6."),
};

/** Prisma 8 on top of a driver's transaction would look right, and would lose atomicity. */
const WITHOUT_PRISMA_8 =
  "write these rows with the driver's own SQL, and pass the driver's transaction. Do not run Prisma 8 inside that transaction, because its nested writes send their own COMMIT";
/** Jobs, events and uploads take the option `transaction`, so this sentence must fit all three. */
export const NOT_WRITTEN = "This call has written nothing";
const NOT_OPEN = "is not an open transaction";
const OR_T = "Inside `app.transaction()`, use `t.send` for a job, and `{ transaction: t }` for an upload";

/** Throws `invalid` unless one of the `supported` libraries has made the object for this kind of database. */
export function recognize<Name extends LibraryName>(
  given: unknown,
  kind: DatabaseKind,
  supported: readonly Name[],
): Name {
  const name = libraryNameOf(Object(given));
  const next = (): string =>
    name === "Prisma 8"
      ? WITHOUT_PRISMA_8
      : `pass an open transaction of one of these libraries: ${supported.join(", ")}`;
  const lookalike = lookalikeOf(Object(given));
  if (lookalike) throw unsupported(lookalike, kind, next());
  const found = name && LIBRARIES[name].kindOf(Object(given));
  if (name === undefined || (found !== kind && !clientNameOf(given))) {
    throw refusal(`must be an open transaction, not ${describeUnknown(given)}`, `${next()}. ${OR_T}`);
  }
  if (found === undefined) throw unsupported(`${name} with this driver`, kind, next());
  if (found !== kind) {
    const detail = `is an object of ${name} that belongs to ${found}, but the jobs are stored in ${kind}`;
    throw refusal(detail, "pass a transaction on the database that holds the jobs");
  }
  const known = supported.find((one) => one === name);
  if (known === undefined) throw unsupported(name, kind, next());
  return known;
}

function describeUnknown(given: unknown): string {
  if (given instanceof Promise) return "a promise";
  return Object(given) === given ? "an object of a library that Ayes does not know" : describeClient(given);
}

export function unsupported(
  client: string,
  database: string,
  next = "pass a transaction of a client that docs/integrations/orms.md lists for this database",
): AyesError {
  return refusal(`is an object of ${client}, which Ayes does not support on ${database}`, `${next}. ${OR_T}`);
}

export function lookalikeOf(given: object): string | undefined {
  return Object.keys(LOOKALIKES).find((name) => LOOKALIKES[name]?.(given));
}

/** The name for a refusal. Undefined unless Ayes is sure of the client. */
export function clientNameOf(given: unknown): string | undefined {
  const name = libraryNameOf(Object(given));
  const { signs }: Partial<Library> = name ? LIBRARIES[name] : {};
  return lookalikeOf(Object(given)) ?? (signs?.some((sign) => sign in Object(given)) === false ? undefined : name);
}

/** Describes what an adapter has got in place of its pool. A string may be a URL with a password. */
export function describeClient(given: unknown): string {
  const name = clientNameOf(given);
  if (typeof given === "string") return "a string";
  return name === undefined || name === "pg" ? describe(given) : `an object of ${name}`;
}

export function libraryNameOf(given: object): LibraryName | undefined {
  const names = Object.keys(LIBRARIES) as LibraryName[];
  const fits = (name: LibraryName): unknown => {
    if (name === "Prisma 8") return "orm" in given;
    return name === "Sequelize" ? sequelizeOf(given) : name !== "TypeORM" || dataSourceOf(given);
  };
  return names.find((name) => hasAll(given, LIBRARIES[name].shape) && fits(name));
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
  const hasExpired = name === "Prisma" && /expired transaction/.test(messageOf(cause));
  const next = hasExpired
    ? "raise the option `timeout` of `prisma.$transaction()`, or do less work in the transaction. Prisma has rolled it back at that timeout"
    : `await the call before the transaction ends, and ${adviceFor(name)}`;
  const error = refusal(`${NOT_OPEN}: the transaction has not begun, or has already ended`, next);
  return cause === undefined ? error : Object.assign(error, { cause });
}

/** For a call that may have written in an earlier request, so `notOpen` must not claim the opposite. Other errors stay as they are. */
export function endedDuringCall(error: unknown): unknown {
  if (!(error instanceof AyesError && error.message.includes(NOT_OPEN))) return error;
  const detail = `the option "transaction" ${NOT_OPEN}: it ended during the call. If it has committed, it may contain some or all of the call's writes`;
  return new AyesError("invalid", detail, { next: "await the call before the transaction ends" });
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

/** Takes the instance of Sequelize, or one of its transactions. */
function sequelizeOf(given: object): object | undefined {
  const sequelize = hasAll(given, ["afterCommit"]) ? objectAt(given, "sequelize") : given;
  return hasAll(sequelize, ["getDialect", "getQueryInterface"]) ? sequelize : undefined;
}
