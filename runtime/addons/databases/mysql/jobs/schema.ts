/** The job tables in MariaDB and MySQL. `../../jobs/layout.ts` explains their columns. */

import {
  ADDED_COLUMNS,
  addedColumn,
  columnsWith,
  INDEXED,
  JOBS_LAYOUT,
  JOBS_TABLE,
  LEASES_TABLE,
  MIGRATIONS_TABLE,
  QUEUES_TABLE,
} from "../../jobs/layout.js";

const TEXT = "longtext character set utf8mb4 collate utf8mb4_bin";
const COLUMNS = columnsWith({
  number: "bigint auto_increment primary key",
  queue: "varchar(64) character set ascii collate ascii_bin",
  // The collations that both servers have ignore trailing spaces.
  name: "varbinary(512)",
  state: "varchar(16) character set ascii collate ascii_bin",
  text: TEXT,
  bytes: "longblob",
});

/** Idempotent statements that create the `JOB_TABLES`. The last one records the version of the layout. */
export function jobTablesIn(place: string): string[] {
  return [
    `create table if not exists ${place}${JOBS_TABLE} (${COLUMNS.jobs},
      unique index ${JOBS_TABLE}_id (${INDEXED.id}), index ${JOBS_TABLE}_stage (${INDEXED.stage}),
      index ${JOBS_TABLE}_group (${INDEXED.group})) engine = innodb row_format = dynamic`,
    `create table if not exists ${place}${LEASES_TABLE} (${COLUMNS.leases}) engine = innodb`,
    `create table if not exists ${place}${QUEUES_TABLE} (${COLUMNS.queues}) engine = innodb`,
    `create table if not exists ${place}${MIGRATIONS_TABLE} (${COLUMNS.migrations}) engine = innodb`,
    `insert ignore into ${place}${MIGRATIONS_TABLE} (version) values (${JOBS_LAYOUT})`,
  ];
}

export function listColumnsIn(place: string): string {
  return `show columns from ${place}${JOBS_TABLE}`;
}

/** Both servers add a column without copying the table. It fails if the column exists, because MySQL lacks `if not exists`. */
export function addColumnIn(place: string, column: string): string {
  return `alter table ${place}${JOBS_TABLE} add column ${addedColumn(column, TEXT)}`;
}

/** The same for a script, which must be safe to run again. */
export const ADD_MISSING_COLUMNS: readonly string[] = ADDED_COLUMNS.flatMap((column) => [
  `set @ayes_statement = if(exists (select 1 from information_schema.columns
    where table_schema = database() and table_name = '${JOBS_TABLE}' and column_name = '${column}'), 'do 0', '${addColumnIn("", column)}')`,
  "prepare ayes_statement from @ayes_statement",
  "execute ayes_statement",
  "deallocate prepare ayes_statement",
]);
