/** The job tables in SQLite. `../../jobs/layout.ts` explains their columns. */

import {
  columnsWith,
  INDEXED,
  JOBS_LAYOUT,
  JOBS_TABLE,
  LEASES_TABLE,
  MIGRATIONS_TABLE,
  QUEUES_TABLE,
} from "../../jobs/layout.js";

const COLUMNS = columnsWith({
  number: "integer primary key",
  queue: "text",
  name: "text",
  state: "text",
  text: "text",
  bytes: "blob",
});

/** Idempotent statements that create the `JOB_TABLES`. The last one records the version of the layout. */
export function jobTablesIn(place: string): string[] {
  return [
    `create table if not exists ${place}${JOBS_TABLE} (${COLUMNS.jobs})`,
    `create unique index if not exists ${place}${JOBS_TABLE}_id on ${JOBS_TABLE} (${INDEXED.id})`,
    `create index if not exists ${place}${JOBS_TABLE}_stage on ${JOBS_TABLE} (${INDEXED.stage})`,
    `create index if not exists ${place}${JOBS_TABLE}_group on ${JOBS_TABLE} (${INDEXED.group}) where turn is not null`,
    `create table if not exists ${place}${LEASES_TABLE} (${COLUMNS.leases}) without rowid`,
    `create table if not exists ${place}${QUEUES_TABLE} (${COLUMNS.queues})`,
    `create table if not exists ${place}${MIGRATIONS_TABLE} (${COLUMNS.migrations})`,
    `insert or ignore into ${place}${MIGRATIONS_TABLE} (version) values (${JOBS_LAYOUT})`,
  ];
}
