/** The job tables of SQLite. A writer holds the lock of the file, so it needs no locks on rows. */

import { stat } from "node:fs/promises";
import { dirname } from "node:path";
import { type Fragment, listOf, parameter, q, trusted } from "../../../../participants/sql-branch/fragment.js";
import { messageOf } from "../../../../support/thrown-values.js";
import { selectThenLease } from "../../jobs/claim.js";
import { type JobDialect, STANDARD_SQL, valuesWith } from "../../jobs/dialect.js";
import type { Creation, Fingerprint, JobTables } from "../../jobs/job-tables.js";
import { addedColumn, JOB_TABLES, JOBS_TABLE, missingColumns } from "../../jobs/layout.js";
import { runScript, type Script } from "../../jobs/script.js";
import { MAIN_FILE, rowsOf, type SqliteFile } from "../connection.js";
import { NOW } from "../dialect.js";
import type { SqliteDatabase } from "../drivers/opener.js";
import { PLACE } from "../schema.js";
import { jobTablesIn } from "./schema.js";

const LIST_COLUMNS = `select name from pragma_table_info('${JOBS_TABLE}', 'main')`;
const VALUES = valuesWith(parameter);
const FIND = `select 1 from ${PLACE}sqlite_master where type = 'table' and name in ('${JOB_TABLES.join("', '")}')`;

export class SqliteJobs implements JobTables {
  readonly isLocal = true;
  readonly dialect: JobDialect = {
    ...STANDARD_SQL,
    ...VALUES,
    now: trusted(NOW),
    onPrimary: (query) => [query],
    listColumns: () => trusted(LIST_COLUMNS),
    forUpdate: q``,
    skipLocked: q``,
    failureTimes: q`(select group_concat(json_extract(value, '$.at')) from json_each(errors))`,
    forEach: (rows, columns) => {
      const names = (rows[0] ?? []).map((_, index) => q`v.column${index + 1}`);
      return q`select ${columns(names)} from (values ${listOf(rows.map((row) => q`(${listOf(row.map(VALUES.value))})`))}) v`;
    },
    // The statistics of an ANALYZE on an almost empty table would favor a full scan.
    using: (index) => trusted(index === "stage" || index === "id" ? `indexed by ${JOBS_TABLE}_${index}` : ""),
    // A deferred transaction that has read cannot wait for the write lock: it fails at once.
    beginWriting: (table) => q`delete from ${table} where 0`,
  };
  readonly claim: JobTables["claim"] = selectThenLease;
  readonly #file: SqliteFile;

  constructor(file: SqliteFile) {
    this.#file = file;
  }

  async find(): Promise<boolean> {
    return (await this.#file.read((db) => rowsOf(db, [FIND]))).length === JOB_TABLES.length;
  }

  async create(place: string): Promise<void> {
    await this.#file.write((db) => rowsOf(db, jobTablesIn(place)));
  }

  async addColumns(): Promise<void> {
    await this.#file.write(addColumns);
  }

  creationIn(): Creation {
    return { place: PLACE, statements: jobTablesIn(PLACE) };
  }

  /** A copy of the file has the same scope, and the path is known without waiting. */
  isElsewhere(): Fragment {
    return q`(${trusted(MAIN_FILE)}) <> ${parameter(this.#file.path)}`;
  }

  /** A copy of the file has another inode, or on another volume another birth time. The path would also differ between containers. */
  async fingerprint(): Promise<Fingerprint> {
    const { path } = this.#file;
    if (!path) return { basic: path };
    const [file, folder] = await Promise.all([stat(path, { bigint: true }), stat(dirname(path), { bigint: true })]);
    // Where the system has no birth times, Node reports zero or the time of the last change.
    const hasBirth = file.birthtimeNs > 0 && [file, folder].some(({ birthtimeNs, ctimeNs }) => birthtimeNs !== ctimeNs);
    const exact = hasBirth ? `${file.ino}.${file.birthtimeNs}` : undefined;
    return { basic: String(file.ino), exact, causes: "a move of the file to another volume" };
  }

  isMissing(error: unknown): boolean {
    return /no such table: (?:main\.)?ayes_/.test(messageOf(error));
  }

  transaction<Result>(script: () => Script<Result>): Promise<Result> {
    return this.#file.write((db) => runScript(script(), (statements) => rowsOf(db, statements)) as Result);
  }
}

/** Returns the columns that it has added. A script cannot do this, because SQLite has no conditional ALTER TABLE. */
export function addColumns(db: SqliteDatabase): string[] {
  const missing = missingColumns(rowsOf(db, [LIST_COLUMNS]));
  for (const column of missing) db.exec(`alter table ${PLACE}${JOBS_TABLE} add column ${addedColumn(column)}`);
  return missing;
}
