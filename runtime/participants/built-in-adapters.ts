/** The list of the database adapters, for code that is not about one database. A new adapter adds itself here. */

import { AyesError } from "../api/errors.js";

export const ADAPTERS = {
  /** These three texts are parts of error messages. */
  calls: "postgres(pool), mysql(pool), pglite(db) or sqlite(path)",
  example: "postgres(pool)",
  products: "PostgreSQL, MariaDB, MySQL or SQLite",
  /** The messages of closed pools. A custom participant that uses one of these drivers throws them too. */
  poolClosed: [/calling end on the pool/i, /PGlite is closed/i, /pool is closed/i] as readonly RegExp[],
};

/** What a commit asks an adapter for, beyond the public `Decider`. A custom participant has none of it. */
export interface AdapterParts {
  readonly keys?: { readonly isSingle?: boolean; readonly dialect?: { latest?: string } };
  readonly connections?: { readonly openTransactions?: { warn?: ((says: string) => void) | undefined } };
  readonly layout?: { check(): Promise<readonly string[]> };
}

/** Refuses a database that speaks the protocol of a supported one, and would give wrong answers about keys. */
export function unsupported(database: string, reason: string): AyesError {
  const next = `Nothing was written. Keep keys and jobs in a cluster, in etcd, or in ${ADAPTERS.products}`;
  return new AyesError("invalid", `${database} cannot hold keys or jobs, because ${reason}. ${next}`);
}
