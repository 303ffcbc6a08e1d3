/**
 * Moves the pending rows of a queue to their stages: delayed jobs that have become due, and the rows that block or unblock others. Only
 * one transaction at a time does that, under the lock of the queue, so a group never gets two heads.
 *
 * It waits for no row. If another transaction has locked a job that is to be unblocked, the row that led to it stays pending.
 */

import { q, type Term } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { RowChange } from "../../databases/jobs/dialect.js";
import { OWNER, REPLACED, STAGE, TURN } from "../../databases/jobs/layout.js";
import type { Script } from "../../databases/jobs/script.js";
import {
  columns,
  INDEX_ORDER,
  inStage,
  numberIn,
  type Sql,
  updateEach,
  withIds,
  withNumbers,
} from "../../databases/jobs/sql.js";
import { groupBoundsOf, hasKeysOfGroup } from "./key-jobs.js";

/** The most pending rows that one claim settles. */
const BATCH = 1000;
/** Each group costs a subquery. */
const MAX_GROUPS = 200;
/** When to check again whether a group still has jobs as keys. The end of such a job does not touch the table. */
const KEY_JOBS_MS = 1000;

type Settled = {
  number: number;
  id: string;
  group: string | undefined;
  state: string;
  stage: number;
  turn: number | undefined;
  isOwner: boolean;
  isNamed: boolean;
  dueAt: number;
  sortAt: number;
  priority: number;
  /** The end of the retention of a done or cancelled job, or the time at which a job has failed. */
  endAt: number;
  /** The job is the first of its group in the table, but older jobs of the group are keys. The migration leaves a running job there. */
  isBehindKeys?: boolean;
};

/** `hasMore` says that the batch was full. `reachedAt` is when its last row became due. */
export type Settlement = { hasPromoted: boolean; hasMore: boolean; reachedAt: number };

/** A job that `cause` may unblock, because it is the first of its group or replaces `cause`. */
type Dependent = { number: number; cause: number; isNextInGroup: boolean; hasKeyJobs?: boolean };

export function* settling(sql: Sql, queue: string, now: number): Script<Settlement> {
  const selected = columns(
    "number",
    sql.storedText("id"),
    sql.storedText("group_name"),
    "state",
    "stage",
    "turn",
    "reserved",
    "deduplicates_until",
    "due_at",
    "sort_at",
    "priority",
    q`coalesce(kept_until, finished_at)`,
  );
  const due = q`${inStage(sql, STAGE.pending, queue)} and sort_rank = 0 and sort_at <= ${sql.value(now)}`;
  const found = (yield [q`select ${selected} ${due} ${INDEX_ORDER} limit ${BATCH} ${sql.skipLocked}`]).map((row) =>
    settledIn(sql, row),
  );
  const pending = withinGroupLimit(found);
  const rows = new Map(pending.map((row) => [row.number, row]));
  const dependents = [...(yield* nextInGroups(sql, queue, pending)), ...(yield* replacements(sql, queue, pending))];
  const others = dependents.map(({ number }) => number).filter((number) => !rows.has(number));
  const locked = others.length > 0 ? yield [q`select ${selected} ${withNumbers(sql, others)} ${sql.skipLocked}`] : [];
  promote(
    rows,
    dependents,
    locked.map((row) => settledIn(sql, row)),
  );
  const replaced = yield* stillRunning(sql, queue, [...rows.values()]);
  const places = [...rows.values()].map((row) => placeOf(row, replaced.has(row.id), now));
  if (places.length > 0) yield updateEach(sql, places);
  return {
    hasPromoted: places.some(({ stage }) => stage === STAGE.ready),
    hasMore: places.length > 0 && (found.length === BATCH || pending.length < found.length),
    reachedAt: pending.at(-1)?.sortAt ?? now,
  };
}

function settledIn(
  sql: Sql,
  [number, id, group, state, stage, turn, reserved, deduplicatesUntil, dueAt, sortAt, priority, endAt]: Row,
): Settled {
  return {
    number: Number(number),
    id: sql.idIn(id),
    group: group === null ? undefined : sql.idIn(group),
    state: String(state),
    stage: Number(stage),
    turn: numberIn(turn),
    isOwner: numberIn(reserved) === OWNER,
    isNamed: deduplicatesUntil !== null,
    dueAt: Number(dueAt),
    sortAt: Number(sortAt),
    priority: Number(priority),
    endAt: Number(endAt),
  };
}

function withinGroupLimit(rows: readonly Settled[]): readonly Settled[] {
  const groups = new Set<string | undefined>();
  const end = rows.findIndex(({ group }) => groups.add(group).size > MAX_GROUPS);
  return end < 0 ? rows : rows.slice(0, end);
}

/** The first job of each group that has no head. One statement reads both tables, so it cannot miss a job that is being adopted. */
function* nextInGroups(sql: Sql, queue: string, pending: readonly Settled[]): Script<Dependent[]> {
  const causes = new Map(
    pending.flatMap(({ group, turn, number }) => (group === undefined || turn === TURN.head ? [] : [[group, number]])),
  );
  if (causes.size === 0) return [];
  const first = (group: Term) =>
    q`(select case when turn > ${TURN.head} then number end from ${sql.jobs} ${sql.using("group")}
      where group_name = ${group} and queue = ${sql.value(queue)} and turn is not null order by turn, number limit 1)`;
  const values = [...causes].map(([group, cause]) => [cause, group, ...groupBoundsOf(queue, group)]);
  const rows = yield [
    sql.forEach(values, ([cause = null, group = null, ...bounds]) =>
      columns(cause, first(group), hasKeysOfGroup(sql, bounds)),
    ),
  ];
  return rows
    .filter(([, number]) => number !== null)
    .map(([cause, number, keys]) => ({
      number: Number(number),
      cause: Number(cause),
      isNextInGroup: true,
      hasKeyJobs: Number(keys) === 1,
    }));
}

/** The blocked jobs that replace those whose lease has ended. */
function* replacements(sql: Sql, queue: string, pending: readonly Settled[]): Script<Dependent[]> {
  const causes = new Map(pending.flatMap(({ id, isOwner, number }) => (isOwner ? [] : [[id, number]])));
  if (causes.size === 0) return [];
  const selected = columns("number", sql.storedText("id"), "stage");
  const rows = yield [q`select ${selected} ${withIds(sql, queue, [...causes.keys()])} and reserved = ${OWNER}`];
  return rows
    .filter(([, , stage]) => Number(stage) === STAGE.blocked)
    .map(([number, id]) => ({ number: Number(number), cause: causes.get(sql.idIn(id)) ?? 0, isNextInGroup: false }));
}

/** Adds the dependents to `rows`, and takes out the causes of those that are locked or have changed since they were read. */
function promote(rows: Map<number, Settled>, dependents: readonly Dependent[], locked: readonly Settled[]): void {
  const available = new Map([...rows.values(), ...locked].map((row) => [row.number, row]));
  for (const { number, cause, isNextInGroup, hasKeyJobs } of dependents) {
    const row = available.get(number);
    const isUnchanged = isNextInGroup ? row?.turn !== undefined : row?.state === "waiting";
    if (!row || !isUnchanged) rows.delete(cause);
    else if (hasKeyJobs && row.turn === TURN.sent) rows.set(number, Object.assign(row, { isBehindKeys: true }));
    else rows.set(number, Object.assign(row, isNextInGroup && { turn: TURN.head }));
  }
}

/** The ids of the waiting jobs whose predecessor still has a lease. */
function* stillRunning(sql: Sql, queue: string, rows: readonly Settled[]): Script<Set<string>> {
  const ids = rows.filter(({ state, isNamed, turn }) => state === "waiting" && isNamed && !turn).map(({ id }) => id);
  if (ids.length === 0) return new Set();
  const found = yield [
    q`select ${columns(sql.storedText("id"))} ${withIds(sql, queue, ids)} and reserved = ${REPLACED}`,
  ];
  return new Set(found.map(([id]) => sql.idIn(id)));
}

function placeOf(row: Settled, isReplacing: boolean, now: number): RowChange {
  const { number, state, turn, dueAt } = row;
  const at = (stage: number, sort_at: number, sort_rank = 0): RowChange => ({
    number,
    stage,
    sort_rank,
    sort_at,
    turn,
  });
  if (state === "done" || state === "cancelled" || state === "failed") return at(STAGE[state], row.endAt);
  if (row.isBehindKeys) return at(STAGE.pending, now + KEY_JOBS_MS);
  if (isReplacing || (turn ?? TURN.head) !== TURN.head) return at(STAGE.blocked, dueAt);
  return dueAt > now ? at(STAGE.pending, dueAt) : at(STAGE.ready, dueAt, -row.priority);
}
