/**
 * Moves expiries into the rows of their values. Storage formats 2 and 3, and backups, keep an expiry only in the index, and those
 * formats also left a stale row there whenever a key was written again.
 *
 * Each replica migrates by itself, and all reach the same data, also if a transaction had ended at one replica and was still
 * prepared at another. Every step can be repeated, so a migration that was killed starts again.
 */

import { EXPIRIES, expiryIn, expiryKey, isExpiry, reindexed } from "../../actors/data/expiry.js";
import { afterKey } from "../../actors/data/key-order.js";
import type { Prepared } from "../../actors/record.js";
import type { Key, Millis, Stored, Write } from "../../actors/transaction.js";
import { decodeRecords, encodeRecords, encodeStored, openedRow } from "../codec.js";
import type { Environment } from "../lmdb/environment.js";

/** The limits of one LMDB transaction. They bound the memory and the disk space that the migration needs. */
const ROWS_AT_ONCE = 2000;
const BYTES_AT_ONCE = 8 * 1024 * 1024;

export class ExpiryMigration {
  readonly #folder: string;
  readonly #tables: Environment;
  /** The next row of the index, or undefined after the last. */
  #next: Key | undefined = EXPIRIES.start;

  /** The table of data must hold every key that has a row in the index, in its latest version. */
  constructor(folder: string, tables: Environment) {
    this.#folder = folder;
    this.#tables = tables;
  }

  /** Migrates a portion, within a transaction of the caller. Returns true after the last portion. */
  step(): boolean {
    if (this.#next !== undefined) this.#next = this.#migrateData(this.#next);
    if (this.#next !== undefined) return false;
    this.#migrateLog();
    return true;
  }

  /** Returns where the next portion begins. */
  #migrateData(start: Key): Key | undefined {
    const range = { start: Buffer.from(start), end: Buffer.from(EXPIRIES.end ?? ""), limit: ROWS_AT_ONCE };
    const rows = Array.from(this.#tables.data.getKeys(range), String);
    let bytes = 0;
    for (const row of rows) {
      if (bytes >= BYTES_AT_ONCE) return row;
      bytes += this.#migrateRow(row);
    }
    return rows.length < ROWS_AT_ONCE ? undefined : afterKey(rows.at(-1) ?? "");
  }

  /** Returns the size of the value that it has rewritten. */
  #migrateRow(row: Key): number {
    const { data } = this.#tables;
    const { key, at } = expiryIn(row);
    const stored = this.#read(key);
    if (!stored || stored.version !== this.#read(row)?.version) data.removeSync(Buffer.from(row));
    else if (stored.expiresAt !== at) {
      data.putSync(Buffer.from(key), encodeStored(key, { ...stored, expiresAt: at }));
      return stored.value.length;
    }
    return 0;
  }

  /** A damaged row is left for the replay, which reports it. */
  #migrateLog(): void {
    const { log } = this.#tables;
    for (const row of [...log.getKeys()]) {
      const records = decodeRecords(String(row), log.get(row) ?? Buffer.alloc(0)) ?? [];
      const migrated = records.map((record) => (record.kind === "prepared" ? this.#migrated(record) : record));
      const isChanged = migrated.some((record, index) => record !== records[index]);
      if (isChanged) log.putSync(row, encodeRecords(String(row), migrated));
    }
  }

  /** Gives a prepared transaction the writes that it would get today. A joint commit can write one key several times. */
  #migrated(record: Prepared): Prepared {
    const rows = record.writes.filter(({ key }) => isExpiry(key));
    const named = new Set(rows.map(({ key, version }) => `${version}\0${key}`));
    const puts = rows.flatMap(({ key, value, version }) =>
      value === undefined ? [] : [{ ...expiryIn(key), version }],
    );
    const expiries = new Map(puts.map(({ key, version, at }) => [`${version}\0${key}`, at]));
    const latest = new Map<Key, Millis | undefined>();
    const writes = record.writes.flatMap((write): Write[] => {
      const { key, version } = write;
      const before = latest.has(key) ? latest.get(key) : this.#read(key)?.expiresAt;
      const expiresAt = expiries.get(`${version}\0${key}`);
      latest.set(key, expiresAt);
      const isIndexed = before === undefined || named.has(`${version}\0${expiryKey(before, key)}`);
      const dated = expiresAt === write.expiresAt || expiresAt === undefined ? write : { ...write, expiresAt };
      return [dated, ...(isIndexed ? [] : reindexed(write, before, undefined))];
    });
    return writes.every((write, index) => write === record.writes[index]) ? record : { ...record, writes };
  }

  #read(key: Key): Stored | undefined {
    const row = this.#tables.data.get(Buffer.from(key));
    return row && openedRow(this.#folder, key, row);
  }
}
