/** The claim of PostgreSQL, in one statement. */

import { type Fragment, parameter, q, trusted } from "../../../../participants/sql-branch/fragment.js";
import { isDue, takenJob } from "../../jobs/claim.js";
import type { Taken, Wanted } from "../../jobs/job-tables.js";
import { HAS_HISTORY, STAGE } from "../../jobs/layout.js";
import type { Script } from "../../jobs/script.js";
import { INDEX_ORDER, numberIn, type Sql } from "../../jobs/sql.js";
import { NOW } from "../dialect.js";
import { type Position, ScanCursor } from "./scan-cursor.js";
import type { Invoke, StoredQuery } from "./stored-query.js";

const MAX_CURSORS = 1000;
/** Lies beyond every rank. */
const FAR = 2 ** 32;

const PARAMETERS = {
  job_queue: "text",
  wanted: "bigint",
  room_bytes: "bigint",
  new_lease: "bigint",
  lease_ms: "bigint",
  new_worker: "text",
  allows_suspects: "boolean",
  min_attempts: "bigint",
  pause_key: "bytea",
  settled_at: "bigint",
  ranges: "jsonb",
};

/**
 * Selects a row for each claimed job, or a single row without a job. `ranges` lists the parts of the index to scan, and has only one
 * entry unless `ScanCursor` skips dead rows. Nothing is claimed while a pending row is due, unless the caller has settled the queue.
 */
export const CLAIM: StoredQuery<keyof typeof PARAMETERS> = {
  prefix: "ayes_claim_",
  parameters: PARAMETERS,
  columns: `number bigint, id text, attempt integer, crashes integer, suspect smallint, turn smallint, sent bigint, due bigint, data text,
    bytes text, traceparent text, max_attempts integer, group_name text, priority integer, history integer, started bigint, pending bigint,
    more integer, micros bigint, paused integer`,
  text: (table, given) => {
    const { jobs, keys } = table;
    const ready = q`from ${jobs} where stage = ${STAGE.ready} and queue = ${given.job_queue} and (${given.allows_suspects} or suspect is null)`;
    return q`
  with clock as (
    select coalesce(${given.settled_at}, ${trusted(NOW)}) as started,
      (select sort_at from ${jobs} where stage = ${STAGE.pending} and queue = ${given.job_queue} ${INDEX_ORDER} limit 1) as pending,
      (select 1 from ${keys} where encoded = ${given.pause_key}) as paused,
      clock_timestamp() as began
  ), picked as (
    select ready.* from jsonb_to_recordset(${given.ranges}) part (rank bigint, due bigint, first bigint, next bigint), lateral (
      select ctid as place, coalesce(octet_length(data), octet_length(data_bytes), 0) as size, ${HAS_HISTORY}::integer as history,
        coalesce(max_attempts < ${given.min_attempts}, false) as is_excluded
      ${ready}
        and (sort_rank, sort_at, number) >= (part.rank, part.due, part.first) and sort_rank < part.next
      ${INDEX_ORDER} for update skip locked) ready
    where (select paused is null and (${given.settled_at} is not null or pending is null or pending > started) from clock)
    limit ${given.wanted}
  ), scan as (
    select started, pending, paused, (date_part('epoch', clock_timestamp() - began) * 1000000)::bigint as micros
    from clock where (select count(*) from picked) >= 0
  ), leased as (
    update ${jobs} j set state = 'running', attempt = attempt + 1, started_at = (select started from scan), lease = ${given.new_lease},
      stage = ${STAGE.leased}, sort_rank = 0, sort_at = (select started from scan) + ${given.lease_ms}, worker = ${given.new_worker}
    from (select place, history, sum(size) over (rows unbounded preceding) - size as bytes_before,
      bool_or(is_excluded) over (rows unbounded preceding) as is_cut from picked) p
    where j.ctid = place and bytes_before < ${given.room_bytes} and not is_cut
    returning j.number, id, attempt, crashes, suspect, turn, sent_at as sent, due_at as due, data, encode(data_bytes, 'hex') as bytes,
      traceparent, max_attempts as max_attempts, group_name, priority, history
  )
  select leased.*, started, pending,
    (select 1 where jsonb_array_length(${given.ranges}) > 1
      or exists (select ${ready} ${INDEX_ORDER} offset (select count(*) from leased))) as more, micros, paused
  from scan left join leased on true`;
  },
};

/** The positions of the columns that follow those of `takenJob`. */
const [PRIORITY, HISTORY, SUMMARY] = [-7, -6, -5];

export class PostgresClaims {
  readonly #invoke: Invoke;
  readonly #cursors = new Map<string, ScanCursor>();

  constructor(invoke: Invoke) {
    this.#invoke = invoke;
  }

  *claim(sql: Sql, wanted: Wanted): Script<Taken> {
    const { queue, limit, bytes, settledAt } = wanted;
    const cursor = this.#cursorOf(queue);
    // Settling can make jobs ready behind the cursor.
    const starts = settledAt === undefined ? cursor.starts : undefined;
    const rows = yield [
      this.#invoke(sql, CLAIM, {
        job_queue: sql.value(queue),
        wanted: sql.value(limit),
        room_bytes: sql.value(bytes),
        new_lease: sql.value(wanted.lease),
        lease_ms: sql.value(wanted.leaseMs),
        new_worker: sql.value(wanted.worker),
        allows_suspects: wanted.allowsSuspects ? q`true` : q`false`,
        min_attempts: sql.value(wanted.minAttempts),
        pause_key: sql.value(wanted.pauseKey),
        settled_at: sql.value(settledAt),
        ranges: rangesFrom(starts ?? []),
      }),
    ];
    const [now = 0, pendingAt, more, micros = 0, paused] = (rows[0] ?? []).slice(SUMMARY).map(numberIn);
    if (paused) return { jobs: [], pendingMs: undefined, isLeft: false };
    const pendingMs = pendingAt === undefined ? undefined : pendingAt - now;
    const jobs = rows
      .filter(([number]) => number !== null)
      .map((row) =>
        Object.assign(takenJob(sql, row, now, Number(row.at(HISTORY)) === 1), { rank: 0 - Number(row.at(PRIORITY)) }),
      )
      .sort((one, other) => one.rank - other.rank || one.dueAt - other.dueAt || one.number - other.number);
    if (limit > 0 && (settledAt !== undefined || !isDue(pendingMs))) {
      if (!starts) cursor.noteFrontScan(micros / 1000);
      // A character has up to three bytes.
      const mayBeCut = jobs.length === limit || 3 * jobs.reduce((sum, { data }) => sum + data.length, 0) >= bytes;
      cursor.advance(
        jobs.map(({ rank, dueAt, number }) => ({ rank, dueAt, number })),
        !mayBeCut && wanted.minAttempts === undefined,
        now,
      );
    }
    return { jobs, pendingMs, isLeft: more !== undefined };
  }

  #cursorOf(queue: string): ScanCursor {
    const known = this.#cursors.get(queue);
    if (known) return known;
    if (this.#cursors.size >= MAX_CURSORS) this.#cursors.clear();
    const cursor = new ScanCursor();
    this.#cursors.set(queue, cursor);
    return cursor;
  }
}

function rangesFrom(starts: readonly Position[]): Fragment {
  const ranges = [{ rank: -FAR, dueAt: 0, number: 0 }, ...starts].map(({ rank, dueAt, number }, index) => ({
    rank,
    due: dueAt,
    first: number,
    next: starts[index]?.rank ?? FAR,
  }));
  return q`${parameter(JSON.stringify(ranges))}::jsonb`;
}
