/**
 * Numbers the changes in PostgreSQL. The change feed needs each number to be higher than all visible ones, and a sequence alone does
 * not ensure that: logical replication leaves it behind, and with CACHE each connection draws from a block of its own.
 */

/** The most numbers that one commit skips. That needs only the USAGE privilege; a longer jump needs UPDATE. */
const SKIPPED_MOST = 1_000_000;

/** `sequence` is a quoted name. */
export type Numbering = { table: string; sequence: string };

/**
 * The highest number that another commit can have made visible. A snapshot can be too old to show that number, but the sequence shows
 * its newest block at once. In serializable, reading the end of the table would make all concurrent commits conflict.
 */
export function highestOf({ table, sequence }: Numbering): string {
  const [stored, drawn] = [`(select max(number) from ${table})`, `pg_sequence_last_value(${sequence})`];
  return `coalesce(case current_setting('transaction_isolation') when 'read committed' then ${stored}
    when 'serializable' then ${drawn} else greatest(${stored}, ${drawn}) end, 0)`;
}

/** Draws numbers until one is above `highest`. */
export function numberAbove({ sequence }: Numbering, highest: string): string {
  const drawn = `select nextval(${sequence}) as drawn from (select generate_series(1, ${SKIPPED_MOST})) g`;
  return `coalesce((select drawn from (${drawn}) d where drawn > ${highest} limit 1), setval(${sequence}, ${highest} + 1))`;
}

/** Moves a sequence past the stored numbers. Serializable transactions depend on it, because they do not read these numbers. */
export function catchUp(numbering: Numbering): string {
  const { table, sequence } = numbering;
  return `select ${numberAbove(numbering, "highest")}::text as number from (select max(number) as highest from ${table} offset 0) h
    where highest > coalesce(pg_sequence_last_value(${sequence}), 0)`;
}

/** What the owner of the sequence can run when the role of the application cannot move it far enough. */
export function repairOf({ table, sequence }: Numbering): string {
  return `select setval(${sequence}, max(number)) from ${table}`;
}
