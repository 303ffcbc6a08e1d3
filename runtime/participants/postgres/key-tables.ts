/** Keys in tables of PostgreSQL and PGlite. */

import { AyesError, type Why } from "../../api/errors.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import type { Dialect, KeyTables, Listening, Row, WriteKeys } from "../database/adapter.js";
import { CHANGES_TABLE, KEYS_TABLE } from "../database/key-tables.js";
import { beginIn } from "./begin.js";
import { isPglite } from "./check.js";
import { type Answer, type Database, grantOn } from "./connection.js";
import { dialectOf, type Facts, foreignIn, literalOf } from "./dialect.js";
import { explain, messageOf, stateOf } from "./errors.js";
import { locking, numbersOf, ORDER_LOCKS, waitForWriters } from "./keys/advisory-locks.js";
import { catchUp, type Numbering, repairOf } from "./keys/change-numbers.js";
import { requireSupported, rowSecurityIn } from "./keys/requirements.js";
import { FUNCTION_NAME, KeyFunction } from "./keys/write-function.js";
import { onPrimary } from "./prepared-transactions.js";

const MAKE_MS = 10_000;
/** The channel on which programs say that they have committed keys. */
const NEWS = "ayes_changes";
const HEARD_MS = 1000;
const [NOT_ALLOWED, NO_FUNCTION, DUPLICATE] = ["42501", "42883", "23505"];

/** `place` tells the schema, and makes the database ready to decide. */
export class PostgresKeys implements KeyTables {
  readonly #facts: Facts = { sequence: undefined, foreign: undefined };
  readonly dialect: Dialect = dialectOf(this.#facts);
  isSingle: boolean;
  readonly #database: Database<unknown>;
  readonly #place: () => Promise<string>;
  #making: Promise<string> | undefined;
  #numbering: Numbering | undefined;
  #function: KeyFunction | undefined;
  #write: WriteKeys | undefined;
  /** Whether the function was dropped while this process used it. The next refresh creates it again. */
  #isFunctionLost = false;
  /** Why keys cannot be used, as the last check has found. */
  #refusal: AyesError | undefined;

  constructor(database: Database<unknown>, place: () => Promise<string>) {
    this.#database = database;
    this.#place = place;
    this.isSingle = database.isSingle ?? false;
  }

  readonly ask = async (statements: readonly string[]): Promise<readonly Row[]> => {
    let rows: readonly Row[] = [];
    for (const statement of statements) rows = rowsOf(await this.#database.run(statement));
    return rows;
  };

  waitForWriters(): Promise<boolean> {
    return waitForWriters(this.#database, this.isSingle);
  }

  async tell(): Promise<void> {
    if (!this.isSingle) await this.#database.run(`notify ${NEWS}`);
  }

  /** A pooler may keep the news to itself: so it listens only if it hears itself. */
  async listen(hear: () => void): Promise<Listening | undefined> {
    let wasHeard = () => {};
    const heard = new Promise<void>((resolve) => {
      wasHeard = resolve;
    });
    const listening = await this.#database.listen?.(NEWS, () => {
      wasHeard();
      hear();
    });
    if (!listening) return undefined;
    let isHeard = false;
    try {
      await this.tell();
      isHeard = (await within(HEARD_MS, heard)) !== TIMED_OUT;
    } finally {
      if (!isHeard) listening.close();
    }
    return isHeard ? listening : undefined;
  }

  async find(): Promise<string | undefined> {
    const [row] = await this.ask([
      `select format('%I.', n.nspname) as place from pg_class c join pg_namespace n on n.oid = c.relnamespace
        where c.oid = to_regclass('${KEYS_TABLE}')`,
    ]);
    return row && String(row[0]);
  }

  get write(): WriteKeys | undefined {
    if (this.#refusal) throw this.#refusal;
    return this.#write;
  }

  make(): Promise<string> {
    if (this.#refusal) return Promise.reject(this.#refusal);
    this.#making ??= this.#prepare().catch((error: unknown) => {
      this.#making = undefined;
      throw error;
    });
    return this.#making;
  }

  async optimize(): Promise<void> {
    await this.make();
    if (this.#write) return;
    await this.#function?.create();
    await this.#findFunction();
  }

  async refresh(): Promise<void> {
    const place = await this.#making;
    if (place === undefined) return;
    this.#refusal = await rowSecurityIn(this.#database, place);
    if (this.#refusal) throw this.#refusal;
    if (!this.#numbering) return;
    // This fails while the tables are missing, so the function is not created in the middle of a migration.
    await this.#database.run(catchUp(this.#numbering));
    if (this.#isFunctionLost) await this.optimize();
    this.#isFunctionLost = false;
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
    // A watch of an older release fills a gap with a row, and a sequence that is behind repeats numbers.
    if (state === DUPLICATE && message.includes(CHANGES_TABLE)) {
      return { code: "conflict", detail: `the sequence of ${CHANGES_TABLE} returned a number that is already in use` };
    }
    if (state !== NOT_ALLOWED || !message.includes(`${CHANGES_TABLE}_number_seq`) || !this.#numbering) return undefined;
    const next = `grant USAGE on the sequence to this role. If the sequence is far behind its table, run this SQL as its owner: ${repairOf(this.#numbering)}`;
    return { code: "store-refused", detail: `the database refused to use the sequence: ${message}`, next };
  }

  async migration(): Promise<string> {
    return this.#migrationIn("");
  }

  async #prepare(): Promise<string> {
    const [[version, encoding] = []] = await this.ask([
      "select version() as product, current_setting('server_encoding') as encoding",
    ]);
    requireSupported(String(version));
    // A library such as Drizzle does not show that PGlite is behind it.
    this.isSingle ||= isPglite(String(version));
    this.#facts.foreign = foreignIn(String(encoding));
    const place = await this.#make();
    const refusal = await rowSecurityIn(this.#database, place);
    if (refusal) throw refusal;
    const [table, decisions] = [place + CHANGES_TABLE, await this.#place()];
    const name = `coalesce(pg_get_serial_sequence(${literalOf(table)}, 'number'), ${literalOf(`${table}_number_seq`)})`;
    const usable = `select name from (select ${name} as name) s where has_sequence_privilege(name, 'usage')`;
    const [row] = await this.ask([onPrimary(usable)]);
    if (!row) return place;
    const sequence = `${literalOf(String(row[0]))}::regclass`;
    this.#facts.sequence = sequence;
    this.#numbering = { table, sequence };
    // A read-only database cannot move the sequence. A commit reports that failure, and so does the next refresh.
    await this.#database.run(catchUp(this.#numbering)).catch(() => undefined);
    this.#function = new KeyFunction(this.#database, { keys: place, decisions, sequence }, this.#facts);
    await this.#findFunction();
    return place;
  }

  async #findFunction(): Promise<void> {
    const own = this.#function;
    if (!(await own?.exists()) || !own) return;
    this.#write = (txn, written, locks) => own.call(txn, written, locks && numbersOf(locks.written));
  }

  async #make(): Promise<string> {
    const found = await this.find();
    if (found !== undefined) return found;
    const place = await this.#place();
    try {
      await this.#create(this.dialect.create(place));
      return place;
    } catch (error) {
      if (explain(error)) throw error;
      const detail = `the database has no tables for keys and jobs, and Ayes could not create them: ${messageOf(error)}`;
      const next = `run this SQL as the owner of the schema: ${await this.#migrationIn(place)}`;
      throw new AyesError("invalid", detail, { next });
    }
  }

  async #migrationIn(place: string): Promise<string> {
    const tables = await grantOn(this.#database, `${place}${KEYS_TABLE}, ${place}${CHANGES_TABLE}`);
    const sequence = await grantOn(this.#database, `sequence ${place}${CHANGES_TABLE}_number_seq`);
    return [...this.dialect.create(place), tables, sequence].join("; ");
  }

  /** One program after the other, and all tables or none. */
  async #create(statements: readonly string[]): Promise<void> {
    const options = { deadlineMs: MAKE_MS, isolation: "read committed" } as const;
    const { session } = await beginIn(this.#database, "make", options);
    try {
      await session.run(locking([`pg_advisory_xact_lock(${ORDER_LOCKS}, 1)`]));
      for (const statement of statements) await session.run(statement);
      await session.commit();
    } catch (error) {
      await session.rollback();
      throw error;
    }
  }
}

/** The values of the rows of an answer, in the order of their columns. */
export function rowsOf({ rows }: Answer): readonly Row[] {
  return rows.map((row) => Object.values(row));
}
