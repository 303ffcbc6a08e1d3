/** PGlite, a PostgreSQL inside of this program, as a store that takes part in transactions. */

import type { DatabaseParticipant, Decider, SchemaOption } from "../../../../api/participants.js";
import { requireOptions } from "../../../../validation/options.js";
import { call } from "../../library-objects.js";
import { OpenTransactions } from "../../open-transactions.js";
import type { Answer } from "../connection.js";
import { checkSchema, POSTGRES_RULES } from "../options.js";
import { PostgresParticipant } from "../participant.js";
import { CallbackDatabase } from "./callback-transaction.js";
import { guardPglite } from "./library-guards.js";
import { pinSingle } from "./pinning.js";

/** A database or a transaction of PGlite. */
type Runs = { exec(text: string): Promise<readonly object[]> };
/** What is used of PGlite. */
type Pglite<Tx> = Runs & { transaction(work: (tx: Tx) => Promise<void>): Promise<unknown> };

/**
 * Makes a PGlite database the deciding database of every transaction that uses it, even if it could prepare
 * transactions. Ayes prepares the other participants first, and then commits this database together with a row in `ayes_decisions`.
 */
export function pglite<Tx extends Runs>(db: Pglite<Tx>, options: { decides: true } & SchemaOption): Decider<Tx>;
/**
 * Wraps a PGlite database so that it can take part in transactions. `t.join` resolves with a PGlite transaction. PGlite has a
 * single connection, so its transactions run one at a time.
 *
 * Unless PGlite was started with `max_prepared_transactions` above 0, it becomes the deciding database of each transaction that
 * uses it. A transaction can include only one such database.
 */
export function pglite<Tx extends Runs>(
  db: Pglite<Tx>,
  options?: { decides?: false } & SchemaOption,
): DatabaseParticipant<Tx>;
export function pglite<Tx extends Runs>(
  db: Pglite<Tx>,
  options: { decides?: boolean } & SchemaOption = {},
): DatabaseParticipant<Tx> | Decider<Tx> {
  requireOptions("pglite", options, POSTGRES_RULES);
  const run = async (at: Runs, text: string, parameters?: string[]): Promise<Answer> =>
    (parameters ? await call(at, "query", text, parameters) : (await at.exec(text)).at(-1)) as Answer;
  const open = new OpenTransactions();
  const pin = pinSingle({ db, open, run: async (_, text) => (await run(db, text)).rows });
  const database = new CallbackDatabase<Tx>({
    transaction: (work) => pin(() => db.transaction(work)),
    run: (tx, ...given) => run(tx ?? db, ...given),
    runIdle: (...given) => pin(() => run(db, ...given)),
    canPin: () => true,
    openTransactions: open,
    guard: (tx, gate) => guardPglite(tx, gate) as Tx,
    isSingle: true,
  });
  const participant = new PostgresParticipant(database, checkSchema(options.schema));
  return options.decides ? participant.decider : participant;
}
