/** The dimensions of a configuration, and the rules that say which of their values cannot occur together. */

import { isBuiltin } from "node:module";

const POSTGRES_LIBRARIES = [
  "pg",
  "postgres.js",
  "Drizzle over pg",
  "Drizzle over postgres.js",
  "Kysely",
  "Knex",
  "TypeORM",
  "Prisma",
] as const;
const MYSQL_LIBRARIES = [
  "mysql2",
  "mysql2 with callbacks",
  "mariadb",
  "Drizzle over mysql2",
  "Kysely over mysql2",
] as const;
const SQLITE_LIBRARIES = ["better-sqlite3", "Drizzle over better-sqlite3", "node:sqlite"] as const;
const LIBRARIES = [...POSTGRES_LIBRARIES, "PGlite", ...MYSQL_LIBRARIES, ...SQLITE_LIBRARIES] as const;

/**
 * An application has one or two databases. Every setting from `library` to `pool` applies to the first database. The second database
 * has default settings and the plain driver.
 */
export const DIMENSIONS = {
  entry: ["open", "connect", "etcd", "join"],
  keys: ["outside", "first", "second"],
  database: ["PostgreSQL", "PGlite", "MariaDB", "MySQL", "SQLite"],
  // Pairs must not be covered by configurations that this version of Node cannot run.
  library: LIBRARIES.filter((name) => name !== "node:sqlite" || isBuiltin(name)),
  // A database "decides" by the option of that name. If it "cannot prepare", Ayes has to notice that by itself.
  role: ["prepares", "decides", "cannot prepare"],
  isolation: [
    "default",
    "read committed by t.join",
    "repeatable read by t.join",
    "serializable by t.join",
    "repeatable read by default",
    "serializable by default",
    "innodb_snapshot_isolation",
  ],
  charset: ["UTF-8", "latin1 database", "utf8mb3 pool"],
  privileges: ["owner", "documented"],
  pool: ["default", "one connection", "exhausted", "PgBouncer"],
  second: [
    "none",
    "PostgreSQL prepares",
    "PostgreSQL cannot prepare",
    "MariaDB prepares",
    "MariaDB decides",
    "SQLite cannot prepare",
  ],
} as const;

export type Dimension = keyof typeof DIMENSIONS;
export type Configuration = { readonly [Name in Dimension]: (typeof DIMENSIONS)[Name][number] };
export type Database = Configuration["database"];
export type Role = Configuration["role"];
/** The two databases, which are also the names of their stores. */
export type Side = "first" | "second";

/** A rule excludes every configuration that has one of the listed values in each of the listed dimensions. */
export type Rule = { reason: string; excludes: { readonly [Name in Dimension]?: readonly Configuration[Name][] } };

const LIBRARY_RULES = (
  [
    [POSTGRES_LIBRARIES, ["PostgreSQL"]],
    [["PGlite"], ["PGlite"]],
    [MYSQL_LIBRARIES, ["MariaDB", "MySQL"]],
    [SQLITE_LIBRARIES, ["SQLite"]],
  ] as [Configuration["library"][], Database[]][]
).map(([library, supported]): Rule => {
  const database = DIMENSIONS.database.filter((name) => !supported.includes(name));
  return { reason: "a library works with its own kind of database", excludes: { library, database } };
});

const RULES: readonly Rule[] = [
  ...LIBRARY_RULES,
  { reason: "join keeps the keys in a database", excludes: { entry: ["join"], keys: ["outside"] } },
  {
    reason: "a cluster and etcd keep the keys themselves",
    excludes: { entry: ["open", "connect", "etcd"], keys: ["first", "second"] },
  },
  { reason: "a database that is absent keeps no keys", excludes: { keys: ["second"], second: ["none"] } },
  { reason: "SQLite has no prepared transactions", excludes: { database: ["SQLite"], role: ["prepares", "decides"] } },
  {
    reason: "SQLite has no default isolation level to set",
    excludes: { database: ["SQLite"], isolation: ["repeatable read by default", "serializable by default"] },
  },
  {
    reason: "only MariaDB has innodb_snapshot_isolation",
    excludes: { database: ["PostgreSQL", "PGlite", "MySQL", "SQLite"], isolation: ["innodb_snapshot_isolation"] },
  },
  {
    reason: "embedded databases store UTF-8",
    excludes: { database: ["PGlite", "SQLite"], charset: ["latin1 database"] },
  },
  {
    reason: "only MariaDB and MySQL have utf8mb3",
    excludes: { database: ["PostgreSQL", "PGlite", "SQLite"], charset: ["utf8mb3 pool"] },
  },
  {
    reason: "embedded databases have no roles to log in with",
    excludes: { database: ["PGlite", "SQLite"], privileges: ["documented"] },
  },
  { reason: "SQLite has no pool", excludes: { database: ["SQLite"], pool: ["one connection", "exhausted"] } },
  { reason: "PGlite always has one connection", excludes: { database: ["PGlite"], pool: ["default"] } },
  {
    reason: "PgBouncer stands in front of a PostgreSQL server",
    excludes: { database: ["PGlite", "MariaDB", "MySQL", "SQLite"], pool: ["PgBouncer"] },
  },
  {
    reason: "Ayes notices a pooler behind a pool of pg, and then the database does not prepare",
    excludes: { library: ["pg"], pool: ["PgBouncer"], role: ["prepares"] },
  },
];

/** Finds the rule that excludes these values, whatever the values of the missing dimensions are. */
export function ruleAgainst(values: Partial<Configuration>, rules = RULES): Rule | undefined {
  return rules.find(({ excludes }) => {
    for (const name in excludes) {
      const listed: readonly unknown[] = excludes[name as Dimension] ?? [];
      if (!listed.includes(values[name as Dimension])) return false;
    }
    return true;
  });
}

/** Lists the full product of the dimensions without the configurations that a rule excludes. */
export function allConfigurations(): Configuration[] {
  let begun: Partial<Configuration>[] = [{}];
  for (const [name, values] of Object.entries(DIMENSIONS)) {
    const longer = begun.flatMap((part) => values.map((value) => ({ ...part, [name]: value })));
    const rules = RULES.filter(({ excludes }) => name in excludes);
    begun = longer.filter((part) => !ruleAgainst(part, rules));
  }
  return begun as Configuration[];
}

/** The name is also the argument by which `npm run combinations` selects the configuration. */
export function nameOf(configuration: Configuration): string {
  return Object.entries(configuration)
    .map(([name, value]) => `${name}=${value}`)
    .join(",");
}

export function sidesOf({ second }: Configuration): Side[] {
  return second === "none" ? ["first"] : ["first", "second"];
}

export function databaseAt(configuration: Configuration, side: Side): Database {
  return side === "first" ? configuration.database : (configuration.second.split(" ")[0] as Database);
}

export function roleAt(configuration: Configuration, side: Side): Role {
  return side === "first" ? configuration.role : (configuration.second.replace(/^\S+ /, "") as Role);
}

export type Level = "read committed" | "repeatable read" | "serializable";

/** Returns the isolation level of the first database if the configuration sets one in this way. */
export function levelBy({ isolation }: Configuration, way: "t.join" | "default"): Level | undefined {
  const [level, by] = isolation.split(" by ");
  return by === way ? (level as Level) : undefined;
}

/** Under these isolation levels PostgreSQL shows a transaction one snapshot, and refuses its write to a row that has changed since. */
export function usesSnapshots(configuration: Configuration): boolean {
  const level = levelBy(configuration, "t.join") ?? levelBy(configuration, "default") ?? "read committed";
  return configuration.database === "PostgreSQL" && level !== "read committed";
}
