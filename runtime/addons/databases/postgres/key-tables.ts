/** Keys in tables of PostgreSQL and PGlite. */

import type { AyesError, Why } from "../../../api/errors.js";
import { Lazy } from "../../../async/lazy.js";
import { SingleFlight } from "../../../async/single-flight.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { Dialect, KeyTables, Listening, WriteKeys } from "../adapter.js";
import { JOBS_TABLE } from "../jobs/layout.js";
import { CHANGES_TABLE, KEYS_TABLE } from "../key-tables.js";
import { isPglite } from "./check.js";
import { type Database, onPrimary, rowsOf } from "./connection.js";
import { dialectOf, type Facts, foreignIn, literalOf } from "./dialect.js";
import { messageOf, stateOf } from "./errors.js";
import { catchUpJobsIn, jobNumberingIn, lastJobNumberIn, NUMBER_TAKEN } from "./jobs/job-numbers.js";
import { waitForWriters } from "./keys/advisory-locks.js";
import { catchUp, type Numbering, repairOf } from "./keys/change-numbers.js";
import { hiddenByRowSecurity, requireSupported, rowSecurityIn } from "./keys/requirements.js";
import { findWriteFunction } from "./keys/write-function.js";
import { createKeyTables, findPlace, keyMigration } from "./layout/creation.js";
import type { PostgresLayout } from "./layout/layout.js";
import { listen, notify } from "./notifications.js";
import { FUNCTION_NAME, writeFunctionIn } from "./schema.js";

/** The channel on which processes announce that they have committed keys. */
const CHANNEL = "ayes_changes";
const [NOT_ALLOWED, NO_FUNCTION, DUPLICATE] = ["42501", "42883", "23505"];

/** `place` tells the schema, and makes the database ready to decide. */
export class PostgresKeys implements KeyTables {
  readonly facts: Facts = { sequence: undefined, foreign: undefined };
  readonly dialect: Dialect = dialectOf(this.facts);
  isSingle: boolean;
  readonly #database: Database<unknown>;
  readonly #layout: PostgresLayout;
  readonly #place: () => Promise<string>;
  readonly #tables = new Lazy(() => this.#initialize());
  #foundPlace = "";
  readonly #repairing = new SingleFlight<unknown>();
  #numbering: Numbering | undefined;
  #function: { name: string; create: string } | undefined;
  #write: WriteKeys | undefined;
  /** Whether the function was dropped while this process used it. The next refresh creates it again. */
  #isFunctionLost = false;
  /** Why keys cannot be used, as the last check has found. */
  #refusal: AyesError | undefined;

  constructor(database: Database<unknown>, layout: PostgresLayout, place: () => Promise<string>) {
    this.#layout = layout;
    this.#database = database;
    this.#place = place;
    this.isSingle = database.isSingle ?? false;
  }

  readonly ask = async (statements: readonly Statement[], withinMs?: number): Promise<readonly Row[]> => {
    let rows: readonly Row[] = [];
    for (const statement of statements) rows = rowsOf(await this.#database.run(statement, withinMs));
    return rows;
  };

  waitForWriters(): Promise<boolean> {
    return waitForWriters(this.#database, this.isSingle);
  }

  async tell(): Promise<void> {
    if (!this.isSingle) await notify(this.#database, CHANNEL, "");
  }

  listen(hear: () => void): Promise<Listening | undefined> {
    return listen(this.#database, CHANNEL, hear);
  }

  async find(): Promise<string | undefined> {
    return findPlace(this.#database, await this.#layout.locate(), KEYS_TABLE);
  }

  get write(): WriteKeys | undefined {
    if (this.#refusal) throw this.#refusal;
    return this.#write;
  }

  make(): Promise<string> {
    return this.#refusal ? Promise.reject(this.#refusal) : this.#tables.get();
  }

  async optimize(): Promise<void> {
    await this.make();
    // A role that may not create the tables for jobs can still use keys.
    await this.#layout.complete().catch(() => undefined);
    if (this.#write) return;
    // A failure is harmless: another process was faster, or the role lacks the privilege and sends plain statements.
    if (this.#function) await this.#database.run(this.#function.create).catch(() => undefined);
    await this.#findFunction();
  }

  async refresh(): Promise<void> {
    const place = await this.#tables.current;
    if (place === undefined) return;
    this.#refusal = await rowSecurityIn(this.#database, place);
    if (this.#refusal) throw this.#refusal;
    await this.#database.run(catchUpJobsIn(place));
    if (!this.#numbering) return;
    // This fails while the tables are missing, so the function is not created in the middle of a migration.
    await this.#database.run(catchUp(this.#numbering));
    if (this.#isFunctionLost) await this.optimize();
    this.#isFunctionLost = false;
  }

  refreshState(place: string): string {
    const hidden = `(select string_agg(name, ' ' order by name) from (${hiddenByRowSecurity(place)}) hidden)`;
    const drawn = this.#numbering ? `pg_sequence_last_value(${this.#numbering.sequence})` : "0";
    return `concat_ws(' ', ${hidden}, ${drawn}, ${lastJobNumberIn(place)}, ${this.#isFunctionLost})`;
  }

  /** Explains an error of the statements that write keys. Without the function, the retry sends plain statements. */
  explain(error: unknown): Why | undefined {
    const [state, message] = [stateOf(error), messageOf(error)];
    if ((state === NO_FUNCTION || state === NOT_ALLOWED) && message.includes(FUNCTION_NAME)) {
      this.#isFunctionLost = true;
      this.#write = undefined;
      return {
        code: "conflict",
        detail: "the SQL function that writes keys was dropped, or the privilege to execute it was revoked",
      };
    }
    // A sequence that is behind its table repeats numbers.
    if (state === DUPLICATE && message.includes(CHANGES_TABLE)) {
      return { code: "conflict", detail: `the sequence of ${CHANGES_TABLE} returned a number that is already in use` };
    }
    if (state === DUPLICATE && message.includes(`${JOBS_TABLE}_pkey`)) return this.#repairJobNumbers();
    if (state !== NOT_ALLOWED || !message.includes(`${CHANGES_TABLE}_number_seq`) || !this.#numbering) return undefined;
    const next = `grant USAGE on the sequence to this role. If the sequence is far behind its table, run this SQL as its owner: ${repairOf(this.#numbering)}`;
    return { code: "store-refused", detail: `the database refused to use the sequence: ${message}`, next };
  }

  /** Moves the sequence in the background, so that a retry succeeds. The next refresh reports a failure. */
  #repairJobNumbers(): Why {
    this.#repairing.run(() => this.#database.run(catchUpJobsIn(this.#foundPlace))).catch(() => undefined);
    const next = `if this repeats, run this SQL as the owner of the table: ${repairOf(jobNumberingIn(this.#foundPlace))}`;
    return { code: "conflict", detail: NUMBER_TAKEN, next };
  }

  migration(): Promise<string> {
    return keyMigration(this.#database, this.#layout);
  }

  async #initialize(): Promise<string> {
    const [[version, encoding] = []] = await this.ask([
      "select version() as product, current_setting('server_encoding') as encoding",
    ]);
    requireSupported(String(version));
    // A library such as Drizzle does not show that PGlite is behind it.
    this.isSingle ||= isPglite(String(version));
    this.facts.foreign = foreignIn(String(encoding));
    const found = await this.find();
    const place = found ?? (await this.#place());
    this.#foundPlace = place;
    if (found === undefined) await createKeyTables(this.#database, this.#layout, place);
    const refusal = await rowSecurityIn(this.#database, place);
    if (refusal) throw refusal;
    const [table, decisions] = [place + CHANGES_TABLE, await this.#place()];
    const name = `coalesce(pg_get_serial_sequence(${literalOf(table)}, 'number'), ${literalOf(`${table}_number_seq`)})`;
    const usable = `select name from (select ${name} as name) s where has_sequence_privilege(name, 'usage')`;
    const [row] = await this.ask([onPrimary(usable)]);
    if (!row) return place;
    const sequence = `${literalOf(String(row[0]))}::regclass`;
    this.facts.sequence = sequence;
    this.#numbering = { table, sequence };
    // A read-only database cannot move the sequence. A commit reports that failure, and so does the next refresh.
    await this.#database.run(catchUp(this.#numbering)).catch(() => undefined);
    this.#function = writeFunctionIn({ keys: place, decisions, sequence });
    await this.#findFunction();
    return place;
  }

  async #findFunction(): Promise<void> {
    const write = this.#function && (await findWriteFunction(this.#database, this.#function.name, this.facts));
    if (write) this.#write = write;
  }
}
