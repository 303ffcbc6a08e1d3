/** Drivers with unusual options and with wrappers, as subjects of the session cases. */

import { Client, type QueryConfig } from "pg";
import type { Library } from "../client.js";
import * as mysql from "../mysql-clients.js";
import * as postgres from "../postgres-clients.js";
import { mysqlSubject } from "./mysql.js";
import { PLAIN_WORK } from "./mysql-settings.js";
import { POSTGRES } from "./postgres.js";
import { READ_KEY, type Step, type Subject } from "./subject.js";

/** Replaces the text of each query with a getter, as Datadog's tracer does. */
class ReadOnlyTextClient extends Client {
  override query(...given: unknown[]): never {
    const [first, ...more] = given;
    const query = (typeof first === "string" ? { text: first } : first) as QueryConfig;
    const { text } = query;
    Object.defineProperty(query, "text", { get: () => `/* traced */ ${text}` });
    return Reflect.apply(Client.prototype.query, this, [query, ...more]) as never;
  }
}

const [BOOLEAN, BIGINT, SMALLINT, INTEGER] = [16, 20, 21, 23];

/** Every integer becomes a `bigint`, and the types without a parser here stay texts. */
const PARSERS = {
  getTypeParser: (type: number): ((text: string) => unknown) => {
    if (type === BOOLEAN) return (text) => (text === "t" ? "yes" : "no");
    return [BIGINT, SMALLINT, INTEGER].includes(type) ? BigInt : String;
  },
};

function withOptions(library: Library, driver: object): Library {
  return (options) => library({ ...options, driver });
}

export const POSTGRES_DRIVERS: Readonly<Record<string, Library>> = {
  "pg with type parsers": withOptions(postgres.pgClient, { types: PARSERS }),
  "pg with binary": withOptions(postgres.pgClient, { binary: true }),
  "pg with a read-only text": withOptions(postgres.pgClient, { Client: ReadOnlyTextClient }),
  "Kysely with binary": withOptions(postgres.kyselyClient, { binary: true }),
  "Knex with type parsers": withOptions(postgres.knexClient, { types: PARSERS }),
  "TypeORM with binary": withOptions(postgres.typeormClient, { binary: true }),
};

export const MYSQL_DRIVERS: Readonly<Record<string, Library>> = {
  "mysql2 with type casts and named placeholders": withOptions(mysql.mysql2Client, {
    typeCast: () => "cast",
    supportBigNumbers: true,
    bigNumberStrings: true,
    nestTables: true,
    namedPlaceholders: true,
  }),
  "mariadb with type casts and named placeholders": withOptions(mysql.mariadbClient, {
    typeCast: () => "cast",
    bigIntAsNumber: true,
    metaAsArray: true,
    namedPlaceholders: true,
  }),
};

export function onPostgres(libraries: Subject["libraries"]): Subject {
  const insert = "insert into notes (id) values (1)";
  const steps: Step[] = [insert, "savepoint again", { caught: insert }, "rollback to again", READ_KEY];
  return { ...POSTGRES, libraries, settings: [{ name: "a duplicate", steps }] };
}

export function onMariadb(libraries: Subject["libraries"]): Subject {
  return { ...mysqlSubject("MariaDB"), libraries, settings: [PLAIN_WORK] };
}
