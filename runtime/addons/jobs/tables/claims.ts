/** Claims jobs from the table. A queue that has limits, or pending rows that are due, is locked and settled first. */

import { randomInt } from "node:crypto";
import { q, reusable } from "../../../participants/sql-branch/fragment.js";
import { isDue, nextPending } from "../../databases/jobs/claim.js";
import type { JobTables, Taken, Wanted } from "../../databases/jobs/job-tables.js";
import { STAGE } from "../../databases/jobs/layout.js";
import type { Script } from "../../databases/jobs/script.js";
import { columns, INDEX_ORDER, inStage, type Sql, textIn } from "../../databases/jobs/sql.js";
import { workerOf } from "../claim.js";
import type { Claim, ClaimRequest, JobClaimer } from "../job-store.js";
import { pauseKey } from "../keys/layout.js";
import { INTERNAL_PRIORITY, internalKindOf } from "../sagas/layout.js";
import { leaseText } from "./endings.js";
import type { Finisher } from "./finisher.js";
import type { JobDatabase, JobScript } from "./job-database.js";
import type { TableLeases } from "./leases.js";
import { ClaimLog } from "./rate-limit.js";
import type { Reserve } from "./reserve.js";
import { type Settlement, settling } from "./settling.js";
import type { Subscriptions } from "./wake-ups/subscriptions.js";

const CLAIM_BYTES = 8 * 2 ** 20;
/** The poll of the process reports new jobs, so an idle worker need not ask. */
const IDLE_MS = 300_000;
/** When to ask again for a job that another transaction has locked. */
const LOCKED_MS = 100;
/** When to ask again for room under `globalConcurrency`, in case no notification arrives. */
const FULL_MS = 250;
/** Internal jobs do not count towards `globalConcurrency`. */
const COUNTS = q`(priority < ${INTERNAL_PRIORITY} or id not like 'ayes-%' or id like 'ayes-child-%')`;

/** `hasPromoted` says that other workers may find jobs, too. */
type Claimed = Claim & Backlog & { hasPromoted?: boolean };
/** Since when each claim of this process has left due rows unsettled, by the clock of the database. */
type Backlog = { backlogSince?: number | undefined };
type Request = ClaimRequest & Wanted & Backlog;

type Parts = {
  database: JobDatabase;
  finisher: Finisher;
  leases: TableLeases;
  reserve: Reserve;
  subscriptions: Subscriptions;
};

export class TableClaimer implements JobClaimer {
  /** The queues whose last claim here had a `globalConcurrency`. Other processes may be waiting for a lease to end. */
  readonly limited: Set<string> = new Set();
  readonly #parts: Parts;
  readonly #backlogs = new Map<string, number>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async claim(given: ClaimRequest): Promise<Claim> {
    const { leases, reserve, subscriptions } = this.#parts;
    const { queue, globalConcurrency, isRenewed, limit } = given;
    if (globalConcurrency === undefined) this.limited.delete(queue);
    else this.limited.add(queue);
    const own = {
      lease: randomInt(1, 2 ** 48),
      worker: workerOf(given),
      bytes: CLAIM_BYTES,
      pauseKey: Buffer.from(pauseKey(queue)),
    };
    const request = { ...given, ...own, backlogSince: this.#backlogs.get(queue) };
    const { hasPromoted, backlogSince, ...claim } = await leases.during(request, () => this.#claim(request));
    if (backlogSince === undefined) this.#backlogs.delete(queue);
    else this.#backlogs.set(queue, backlogSince);
    if (isRenewed) reserve.add(claim.jobs);
    if (claim.jobs.length > 0) subscriptions.noteActivity();
    if (hasPromoted && claim.jobs.length === limit) subscriptions.notifications.announce("ready", queue);
    return { ...claim, allowsAhead: true };
  }

  async #claim(request: Request): Promise<Claimed> {
    const { database, finisher } = this.#parts;
    const { queue, globalConcurrency, rateLimit, backlogSince } = request;
    if ((globalConcurrency ?? rateLimit ?? backlogSince) === undefined && !finisher.mayUnblock(queue)) {
      const claiming: JobScript<Taken> = (sql, { adapter }) => adapter.jobs.claim(sql, request);
      const taken = await (database.autocommit(claiming) ?? finisher.commitWith(queue, claiming));
      if (taken.jobs.length > 0 || !isDue(taken.pendingMs)) return claimOf(request, taken);
    }
    return finisher.commitWith(queue, (sql, { adapter }) => claimingUnderLock(sql, adapter.jobs, request));
  }
}

function claimOf({ queue, limit, lease, leaseMs }: Wanted, { jobs, pendingMs, isLeft }: Taken): Claim {
  const isWithheld = (isLeft && jobs.length < limit) || isDue(pendingMs);
  const mayHaveMore = jobs.length === limit || (isLeft && jobs.length > 0);
  const pendingWaitMs = pendingMs === undefined || pendingMs <= 0 ? IDLE_MS : pendingMs;
  return {
    jobs: jobs.map((job) => Object.assign(job, { queue, lease: leaseText({ number: job.number, lease }), leaseMs })),
    nextMs: mayHaveMore ? 0 : Math.min(pendingWaitMs, isWithheld ? LOCKED_MS : IDLE_MS),
    isWithheld,
  };
}

function* claimingUnderLock(sql: Sql, tables: JobTables, request: Request): Script<Claimed> {
  const { queue, globalConcurrency = Number.POSITIVE_INFINITY, rateLimit } = request;
  const { now, claims, leases, hasPromoted, hasMore, reachedAt } = yield* lockingAndSettling(sql, request);
  const { backlogSince = now } = request;
  const settled = hasMore ? { hasPromoted, backlogSince, nextMs: 0 } : { hasPromoted };
  // Pending rows are in the order of time, so the most urgent job may be among the rest. The next claim continues with them.
  // Rows that became due later do not count, or fast senders could keep every job from running.
  if (hasMore && reachedAt <= backlogSince) return { jobs: [], isWithheld: true, ...settled, nextMs: 0 };
  const log = rateLimit && new ClaimLog(claims, rateLimit, now);
  const free = globalConcurrency - leases;
  const limit = Math.max(0, Math.min(request.limit, free, log?.room ?? free));
  const claim = { ...claimOf(request, yield* tables.claim(sql, { ...request, limit, settledAt: now })), ...settled };
  const count = claim.jobs.length;
  const counted = claim.jobs.filter(({ id }) => !internalKindOf(id)).length;
  if (log && counted > 0)
    yield [q`update ${sql.queues} set claims = ${sql.value(log.add(counted))} where queue = ${sql.value(queue)}`];
  if (count < limit || count === request.limit || !claim.isWithheld) return claim;
  return { ...claim, nextMs: Math.max(1, log?.waitMs ?? 0, count >= free ? FULL_MS : 0) };
}

type Locked = Settlement & { now: number; claims: string | undefined; leases: number };

/** The time and the leases are read after the lock has been granted. The order of the count fixes its plan to one index. */
function* lockingAndSettling(sql: Sql, { queue, globalConcurrency }: ClaimRequest): Script<Locked> {
  const leased =
    globalConcurrency === undefined
      ? 0
      : q`(select count(*) from (select 1 as one ${inStage(sql, STAGE.leased, queue)} and ${COUNTS} ${INDEX_ORDER}) leased)`;
  const name = sql.value(queue);
  const [[clock, claims, leases, pendingAt] = []] = yield [
    q`insert into ${sql.queues} (queue) values (${name}) ${sql.onConflict(q`queue`, q`queue = ${sql.proposed("queue")}`)}`,
    q`select ${columns(sql.clock, sql.storedText("claims"), leased, nextPending(sql, queue))} from ${sql.queues} where queue = ${name}`,
  ].map(reusable);
  const now = Number(clock);
  const isSettled = pendingAt === null || Number(pendingAt) > now;
  const settlement = isSettled
    ? { hasPromoted: false, hasMore: false, reachedAt: now }
    : yield* settling(sql, queue, now);
  return { ...settlement, now, claims: textIn(claims), leases: Number(leases) };
}
