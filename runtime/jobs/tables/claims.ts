/** Claims jobs within a transaction: settles the queue, applies the limits, and leases the first ready jobs. */

import type { Row } from "../../participants/database/adapter.js";
import type { JobShortcuts, Taken, TakenJob, Wanted } from "../../participants/database/jobs/job-tables.js";
import { HAS_HISTORY, STAGE } from "../../participants/database/jobs/layout.js";
import type { Script } from "../../participants/database/jobs/script.js";
import {
  assignAdded,
  columns,
  encodedIn,
  INDEX_ORDER,
  inOrderOf,
  inStage,
  numberIn,
  numbersWithin,
  type Sql,
  selectAdded,
  selectEncoded,
  sizeOf,
  textIn,
  update,
  withNumbers,
} from "../../participants/database/jobs/sql.js";
import { type Claim, type ClaimedJob, type ClaimRequest, workerOf } from "../job-store.js";
import { leaseText } from "./endings.js";
import { ClaimLog } from "./rate-limit.js";
import { settling } from "./settling.js";

const CLAIM_BYTES = 8 * 2 ** 20;
/** The poll of the process reports new jobs, so an idle worker need not ask. */
const IDLE_MS = 300_000;
/** When to ask again for a job that another transaction has locked. */
const LOCKED_MS = 100;
/** When to ask again for room under `globalConcurrency`, in case no notification arrives. */
const FULL_MS = 250;

/** `hasPromoted` says that other workers may find jobs, too. */
export type Claimed = Claim & Backlog & { hasPromoted: boolean };

/** Since when each claim of this process has left due rows unsettled, by the clock of the database. */
type Backlog = { backlogSince?: number | undefined };

/** Whether the end of a job may let the next job of a group run. `leased` and `expired` do not tell, so their jobs may. */
export function mayUnblock(job: ClaimedJob): boolean {
  return !("hasGroup" in job) || job.hasGroup === true;
}

/** `lease` is the random number that the claim writes into its rows. */
export type LeaseRequest = ClaimRequest & Backlog & { lease: number };

export function wantedBy({ queue, limit, leaseMs, allowsSuspects, isRenewed, lease }: LeaseRequest): Wanted {
  return { queue, limit, leaseMs, allowsSuspects, worker: workerOf({ isRenewed }), bytes: CLAIM_BYTES, lease };
}

export function isLimited({ globalConcurrency, rateLimit }: ClaimRequest): boolean {
  return globalConcurrency !== undefined || rateLimit !== undefined;
}

export function isDue(pendingMs: number | undefined): boolean {
  return pendingMs !== undefined && pendingMs <= 0;
}

export function claimOf({ queue, limit, lease, leaseMs }: Wanted, { jobs, pendingMs, isLeft }: Taken): Claim {
  const isWithheld = isLeft || isDue(pendingMs);
  const mayHaveMore = jobs.length === limit || (isLeft && jobs.length > 0);
  const pendingWaitMs = pendingMs === undefined || pendingMs <= 0 ? IDLE_MS : pendingMs;
  return {
    jobs: jobs.map((job) => Object.assign(job, { queue, lease: leaseText({ number: job.number, lease }), leaseMs })),
    nextMs: mayHaveMore ? 0 : Math.min(pendingWaitMs, isWithheld ? LOCKED_MS : IDLE_MS),
    isWithheld,
  };
}

/** `isPending` says that the caller has seen a pending row that is due. */
export function* claiming(
  sql: Sql,
  request: LeaseRequest,
  isPending: boolean,
  shortcuts: JobShortcuts | undefined,
): Script<Claimed> {
  if (!isPending && !isLimited(request)) {
    const wanted = wantedBy(request);
    const { now, pendingMs } = yield* probing(sql, wanted, false);
    if (!isDue(pendingMs)) return { ...claimOf(wanted, yield* taking(sql, wanted, now)), hasPromoted: false };
  }
  return yield* claimingUnderLock(sql, request, shortcuts);
}

function* claimingUnderLock(sql: Sql, request: LeaseRequest, shortcuts: JobShortcuts | undefined): Script<Claimed> {
  const wanted = wantedBy(request);
  const { queue, globalConcurrency, rateLimit } = request;
  const { now, claims, leases } = yield* lockingQueue(sql, request);
  const { hasPromoted, hasMore, reachedAt } = yield* settling(sql, queue, now);
  const { backlogSince = now } = request;
  const settled = hasMore ? { hasPromoted, backlogSince } : { hasPromoted };
  // Pending rows are in the order of time, so the most urgent job may be among the rest. The next claim continues with them.
  // Rows that became due later do not count, or fast senders could keep every job from running.
  if (hasMore && reachedAt <= backlogSince) return { jobs: [], nextMs: 0, isWithheld: true, ...settled };
  const log = rateLimit && new ClaimLog(claims, rateLimit, now);
  const free = (globalConcurrency ?? Number.POSITIVE_INFINITY) - leases;
  const allowed = { ...wanted, limit: Math.max(0, Math.min(wanted.limit, free, log?.room ?? free)) };
  const take = () => shortcuts?.take(allowed, now, hasPromoted) ?? taking(sql, allowed, now);
  const taken = allowed.limit > 0 ? yield* take() : { jobs: [], pendingMs: undefined, isLeft: false };
  const count = taken.jobs.length;
  if (log && count > 0) yield [`update ${sql.queues} set claims = '${log.add(count)}' where queue = '${queue}'`];
  if (count < allowed.limit || count === wanted.limit) {
    return { ...claimOf(wanted, taken), ...(hasMore && { nextMs: 0 }), ...settled };
  }
  const waitMs = Math.max(1, log?.waitMs ?? 0, count >= free ? FULL_MS : 0);
  return { ...(yield* cutShort(sql, wanted, taken, waitMs)), ...settled };
}

/** For a claim that has reached a limit, which has room again after `waitMs`. */
function* cutShort(sql: Sql, wanted: Wanted, { jobs }: Taken, waitMs: number): Script<Claim> {
  const claim = claimOf(wanted, { jobs, ...(yield* probing(sql, wanted, true)) });
  return claim.isWithheld ? { ...claim, nextMs: waitMs } : claim;
}

/** The time and the leases are read after the lock has been granted. */
function* lockingQueue(
  sql: Sql,
  { queue, globalConcurrency }: ClaimRequest,
): Script<{ now: number; claims: string | undefined; leases: number }> {
  const leased = globalConcurrency === undefined ? 0 : `(select count(*) ${inStage(sql, STAGE.leased, `'${queue}'`)})`;
  const [[now, claims, leases] = []] = yield [
    sql.upsert(sql.queues, ["queue"], [`('${queue}')`], "queue", `queue = ${sql.proposed("queue")}`),
    `select ${columns(sql.clock, sql.storedText("claims"), leased)} from ${sql.queues} where queue = '${queue}'`,
  ];
  return { now: Number(now), claims: claims === null ? undefined : String(claims), leases: Number(leases) };
}

function readyIn(sql: Sql, { queue, allowsSuspects }: Wanted): string {
  return `${inStage(sql, STAGE.ready, `'${queue}'`)}${allowsSuspects ? "" : " and suspect is null"} ${INDEX_ORDER}`;
}

function* probing(sql: Sql, wanted: Wanted, looksForReady: boolean): Script<Omit<Taken, "jobs"> & { now: number }> {
  const pending = `(select sort_at ${inStage(sql, STAGE.pending, `'${wanted.queue}'`)} ${INDEX_ORDER} limit 1)`;
  const ready = looksForReady ? `(select 1 ${readyIn(sql, wanted)} limit 1)` : 0;
  const [[now, pendingAt, isReady] = []] = yield [`select ${columns(sql.now, pending, ready)}`];
  const pendingMs = pendingAt === null ? undefined : Number(pendingAt) - Number(now);
  return { now: Number(now), pendingMs, isLeft: numberIn(isReady) === 1 };
}

function* taking(sql: Sql, wanted: Wanted, now: number): Script<Taken> {
  const { limit, bytes, lease, leaseMs } = wanted;
  const history = `case when ${HAS_HISTORY} then 1 else 0 end`;
  const found = yield [
    `select ${columns("number", sizeOf(sql, "data"), history)} ${readyIn(sql, wanted)} limit ${limit} ${sql.skipLocked}`,
  ];
  const numbers = numbersWithin(found, bytes);
  const leasing = {
    state: "'running'",
    attempt: "attempt + 1",
    started_at: now,
    lease,
    stage: STAGE.leased,
    sort_rank: 0,
    sort_at: now + leaseMs,
    ...assignAdded(sql, { worker: wanted.worker }),
  };
  const times = ["sent_at", "due_at"];
  const state = ["attempt", "crashes", "suspect", "turn"];
  const selected = columns(
    "number",
    sql.storedText("id"),
    ...state,
    ...times,
    ...selectEncoded(sql, "data"),
    selectAdded(sql, "traceparent"),
  );
  const rows =
    numbers.length > 0 ? yield [update(sql, numbers, leasing), `select ${selected} ${withNumbers(sql, numbers)}`] : [];
  const jobs = inOrderOf(numbers, rows).map((row, index) => takenJob(sql, row, now, Number(found[index]?.[2]) === 1));
  if (jobs.length === limit) return { jobs, pendingMs: undefined, isLeft: false };
  return { jobs, ...(yield* probing(sql, wanted, true)) };
}

function takenJob(sql: Sql, row: Row, startedAt: number, hasHistory: boolean): TakenJob {
  const [number, id, attempt, crashes, suspect, turn, sentAt, dueAt, text, hex, traceparent] = row;
  return {
    number: Number(number),
    id: sql.idIn(id),
    attempt: Number(attempt),
    crashes: Number(crashes),
    isSuspect: suspect !== null,
    hasGroup: turn !== null,
    hasHistory,
    sentAt: Number(sentAt),
    dueAt: Number(dueAt),
    startedAt,
    traceparent: textIn(traceparent),
    data: encodedIn(text, hex) ?? "null",
  };
}
