/** Types of what libraries for PostgreSQL hand to a function. */

type Work<Tx> = (tx: Tx) => Promise<unknown>;

/**
 * What a function gets of a pool, or of the object of a library: its client, or a transaction with its schema. Never, when it is
 * none that can take part. The order is that in which the shapes are told apart.
 */
export type TransactionOf<Given> = Given extends { $transaction: (work: Work<infer Tx>, options?: never) => unknown }
  ? Tx // Prisma
  : Given extends { connect: { (): Promise<infer Client>; (callback: never): unknown }; readonly totalCount: number }
    ? Client // pg
    : Given extends { begin: (options: string, work: (sql: infer Tx) => unknown) => unknown; unsafe: unknown }
      ? Tx // postgres.js
      : Given extends {
            createQueryRunner: unknown;
            transaction: { (work: Work<infer Tx>): unknown; (isolation: never, work: never): unknown };
          }
        ? Tx // TypeORM
        : Given extends { selectFrom: unknown; transaction: () => { execute: (work: Work<infer Tx>) => unknown } }
          ? Tx // Kysely
          : Given extends { raw: unknown; transaction: { (config?: never): Promise<infer Tx>; (work: never): unknown } }
            ? Tx // Knex
            : Given extends {
                  refreshMaterializedView: unknown;
                  transaction: (work: Work<infer Tx>, config?: never) => unknown;
                }
              ? Tx // Drizzle
              : never;
