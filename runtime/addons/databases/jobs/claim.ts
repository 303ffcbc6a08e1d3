/** The claim of MariaDB, MySQL and SQLite. It selects the first ready jobs, and then leases them in the same transaction. */

import { type Fragment, q } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { Taken, TakenJob, Wanted } from "./job-tables.js";
import { HAS_HISTORY, STAGE } from "./layout.js";
import type { Script } from "./script.js";
import {
  columns,
  encodedIn,
  flag,
  INDEX_ORDER,
  inOrderOf,
  inStage,
  numberIn,
  numbersWithin,
  type Sql,
  selectEncoded,
  sizeOf,
  textIn,
  update,
  withNumbers,
} from "./sql.js";

export function* selectThenLease(sql: Sql, wanted: Wanted): Script<Taken> {
  if (wanted.settledAt !== undefined) {
    return { jobs: yield* leasing(sql, wanted, wanted.settledAt), ...(yield* probing(sql, wanted)) };
  }
  const before = yield* probing(sql, wanted);
  if (isDue(before.pendingMs) || !before.isLeft) return { jobs: [], ...before };
  const jobs = yield* leasing(sql, wanted, before.now);
  return { jobs, ...(jobs.length === wanted.limit ? before : yield* probing(sql, wanted)) };
}

export function isDue(pendingMs: number | undefined): boolean {
  return pendingMs !== undefined && pendingMs <= 0;
}

/** Selects when the next pending row of a queue is due. */
export function nextPending(sql: Sql, queue: string): Fragment {
  return q`(select sort_at ${inStage(sql, STAGE.pending, queue)} ${INDEX_ORDER} limit 1)`;
}

function readyIn(sql: Sql, { queue, allowsSuspects, pauseKey }: Wanted): Fragment {
  const isOpen = q`(select 1 from ${sql.keys} where encoded = ${sql.value(pauseKey)}) is null`;
  return q`${inStage(sql, STAGE.ready, queue)} and ${isOpen} ${allowsSuspects ? q`` : q`and suspect is null`} ${INDEX_ORDER}`;
}

function* probing(sql: Sql, wanted: Wanted): Script<Omit<Taken, "jobs"> & { now: number }> {
  const ready = q`(select 1 ${readyIn(sql, wanted)} limit 1)`;
  const [[now, pendingAt, isReady] = []] = yield [q`select ${columns(sql.now, nextPending(sql, wanted.queue), ready)}`];
  const pendingMs = pendingAt === null ? undefined : Number(pendingAt) - Number(now);
  return { now: Number(now), pendingMs, isLeft: isReady !== null };
}

function* leasing(sql: Sql, wanted: Wanted, now: number): Script<TakenJob[]> {
  const { limit, bytes, lease, leaseMs, worker, minAttempts = 0 } = wanted;
  const found = yield [
    q`select ${columns("number", sizeOf(sql, "data"), flag(HAS_HISTORY), "max_attempts")} ${readyIn(sql, wanted)} limit ${limit} ${sql.skipLocked}`,
  ];
  const end = found.findIndex(([, , , maxAttempts]) => Number(maxAttempts ?? minAttempts) < minAttempts);
  const numbers = numbersWithin(end < 0 ? found : found.slice(0, end), bytes);
  if (numbers.length === 0) return [];
  const rows = yield [
    update(sql, numbers, {
      state: q`'running'`,
      attempt: q`attempt + 1`,
      started_at: now,
      lease,
      stage: STAGE.leased,
      sort_rank: 0,
      sort_at: now + leaseMs,
      worker: sql.value(worker),
    }),
    q`select ${columns("number", sql.storedText("id"), "attempt", "crashes", "suspect", "turn", "sent_at", "due_at", ...selectEncoded(sql, "data"), sql.storedText("traceparent"), "max_attempts", sql.storedText("group_name"))}
      ${withNumbers(sql, numbers)}`,
  ];
  return inOrderOf(numbers, rows).map((row, index) => takenJob(sql, row, now, Number(found[index]?.[2]) === 1));
}

export function takenJob(sql: Sql, row: Row, startedAt: number, hasHistory: boolean): TakenJob {
  const [number, id, attempt, crashes, suspect, turn, sentAt, dueAt, text, hex, traceparent, maxAttempts, group] = row;
  return {
    number: Number(number),
    id: sql.idIn(id),
    attempt: Number(attempt),
    maxAttempts: numberIn(maxAttempts),
    crashes: Number(crashes),
    isSuspect: suspect !== null,
    hasGroup: turn !== null,
    group: group === null ? undefined : sql.idIn(group),
    hasHistory,
    sentAt: Number(sentAt),
    dueAt: Number(dueAt),
    startedAt,
    traceparent: textIn(traceparent),
    data: encodedIn(text, hex) ?? "null",
  };
}
