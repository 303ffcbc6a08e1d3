/** PGlite, a PostgreSQL inside of this program, as a store that takes part in transactions. */

import { type DatabaseParticipant, type Decider, STORE_RULES } from "../../../api/participants.js";
import { warnOfOptions } from "../../../validation/options.js";
import type { Answer } from "../connection.js";
import { PostgresDecider } from "../decider.js";
import { PostgresParticipant } from "../participant.js";
import { CallbackDatabase } from "./callback-transaction.js";
import { guardPglite } from "./library-guards.js";

/** A database or a transaction of PGlite. */
type Runs = { exec(text: string): Promise<readonly object[]> };
/** What is used of PGlite. */
type Pglite<Tx> = Runs & { transaction(work: (tx: Tx) => Promise<void>): Promise<unknown> };

/**
 * Makes a PGlite database the deciding database of every transaction that uses it, even if it could prepare
 * transactions. Ayes prepares the other participants first, and then commits this database together with a row in `ayes_decisions`.
 */
export function pglite<Tx extends Runs>(db: Pglite<Tx>, options: { decides: true }): Decider<Tx>;
/**
 * Wraps a PGlite database so that it can take part in transactions. `t.join` resolves with a PGlite transaction. PGlite has a
 * single connection, so its transactions run one at a time.
 *
 * Unless PGlite was started with `max_prepared_transactions` above 0, it becomes the deciding database of each transaction that
 * uses it. A transaction can include only one such database.
 */
export function pglite<Tx extends Runs>(db: Pglite<Tx>, options?: { decides?: false }): DatabaseParticipant<Tx>;
export function pglite<Tx extends Runs>(
  db: Pglite<Tx>,
  options: { decides?: boolean } = {},
): DatabaseParticipant<Tx> | Decider<Tx> {
  warnOfOptions("pglite", options, STORE_RULES);
  const database = new CallbackDatabase<Tx>({
    transaction: (work) => db.transaction(work),
    run: async (tx, text) => (await (tx ?? db).exec(text)).at(-1) as Answer,
    guard: (tx, gate) => guardPglite(tx, gate) as Tx,
    isSingle: true,
  });
  return options.decides ? new PostgresDecider(database) : new PostgresParticipant(database);
}
