/** Renews leases, and finds those that have expired. A lease has expired when both the job's row and its heartbeat say so. */

import { asAyesError } from "../../../api/errors.js";
import type { Outages } from "../../../diagnostics/outages.js";
import { isRefusal } from "../../../diagnostics/outages.js";
import { type Fragment, q } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { Wanted } from "../../databases/jobs/job-tables.js";
import { STAGE } from "../../databases/jobs/layout.js";
import { columns, INDEX_ORDER, inStage, numberIn, type Sql, withNumbers } from "../../databases/jobs/sql.js";
import type { ClaimedJob, Expired, JobLeases, JobWriter, LeaseState } from "../job-store.js";
import { LostClaims } from "../lost-claims.js";
import { leaseOf, leaseText } from "./endings.js";
import type { JobDatabase } from "./job-database.js";
import type { Reserve } from "./reserve.js";

/** After an outage of the database, live workers have this long for a heartbeat, or the length of their lease if that is shorter. */
const GRACE_MS = 5000;
/** An answer that takes this long counts as an outage, but only once in `STALL_EVERY_MS`: a database may stay slow. */
const STALL_MS = 2000;
const STALL_EVERY_MS = 30_000;
/** The poll of the process reports expired leases, so a worker need not ask. */
const IDLE_MS = 300_000;
/** How often the leases of a claim are renewed that has no answer yet. */
const UNANSWERED_MS = 500;
/** More than a process can hold of one queue, so that its own jobs hide no others. */
const MAX_EXPIRED = 2500;

/** The clauses that select the expired leases of a queue, among those that would have expired after `since` without heartbeats. */
export function expiredIn(sql: Sql, queue: string | Fragment, since: number): Fragment {
  const isRenewed = q`exists (select 1 from ${sql.leases} l where l.number = j.number and l.lease = j.lease and expires_at > ${sql.now})`;
  return q`${inStage(sql, STAGE.leased, queue)} and sort_rank = 0 and sort_at between ${sql.value(since)} and ${sql.now} and not ${isRenewed} ${INDEX_ORDER}`;
}

export class TableLeases implements JobLeases {
  readonly lost: LostClaims;
  readonly #database: JobDatabase;
  readonly #reserve: Reserve;
  #isDown = false;
  #recoveredAt = Number.NEGATIVE_INFINITY;

  constructor(database: JobDatabase, reserve: Reserve, finish: JobWriter["finish"], outages: Outages) {
    const tokenOf = (job: ClaimedJob): string => String(leaseOf(job).lease);
    this.lost = new LostClaims({ tokenOf, finish, find: (queue, tokens) => this.#claimedWith(queue, tokens) }, outages);
    this.#database = database;
    this.#reserve = reserve;
  }

  async renew(jobs: readonly ClaimedJob[]): Promise<LeaseState[]> {
    if (jobs.length === 0) return [];
    const leases = [...new Map(jobs.map((job) => [job.lease, { ...leaseOf(job), leaseMs: job.leaseMs }])).values()];
    const renewing = this.#database.use(({ adapter, sql }) => {
      const rows = leases.map(({ number, lease, leaseMs }) => [number, lease, leaseMs]);
      const numbers = leases.map(({ number }) => number);
      const statements = [
        heartbeatOf(sql, rows),
        q`select ${columns("number", "lease", "state")} ${withNumbers(sql, numbers)} and lease is not null`,
      ];
      return this.#reserve.ask?.(statements) ?? adapter.keys.ask(statements);
    });
    const states = new Map((await this.watch(renewing)).map((row) => [leaseIn(row), row[2]]));
    return jobs.map((job) => {
      const state = states.get(job.lease);
      if (state === undefined) this.#reserve.delete(job);
      return state === undefined ? "lost" : state === "running" ? "held" : "cancelled";
    });
  }

  async expired(queue: string, isHeld: (job: ClaimedJob) => boolean): Promise<Expired> {
    return this.lost.withoutLost(queue, await this.#expired(queue, isHeld));
  }

  async #expired(queue: string, isHeld: (job: ClaimedJob) => boolean): Promise<Expired> {
    const { sql, adapter } = await this.#database.open();
    const query = q`select ${leaseColumns(sql)} ${expiredIn(sql, queue, 0)} limit ${MAX_EXPIRED}`;
    const read = () => this.watch(this.#database.read(() => query));
    const jobsIn = (rows: readonly Row[]) =>
      rows.map((row) => claimedIn(sql, queue, row)).filter((job) => !isHeld(job));
    if (jobsIn(await read()).length === 0) return { jobs: [], nextMs: IDLE_MS };
    // While commits stall, reads work and miss the heartbeats of living workers. Only a write notices that outage.
    await this.watch(this.#database.use(() => adapter.keys.ask([heartbeatOf(sql, [[0, 0, 0]])])));
    const rows = await read();
    const found = jobsIn(rows);
    const sinceMs = performance.now() - this.#recoveredAt;
    const jobs = found.filter(({ leaseMs }) => sinceMs >= Math.min(GRACE_MS, leaseMs));
    if (jobs.length < found.length) return { jobs, nextMs: Math.ceil(GRACE_MS - sinceMs) };
    return { jobs, nextMs: rows.length === MAX_EXPIRED && jobs.length > 0 ? 0 : IDLE_MS };
  }

  /** The jobs of the claims that have written these random numbers. */
  async #claimedWith(queue: string, leases: Iterable<string | number>): Promise<ClaimedJob[]> {
    const { sql } = await this.#database.open();
    const query = q`select ${leaseColumns(sql)} ${inStage(sql, STAGE.leased, queue)} and lease ${sql.among([...leases].map(Number))}`;
    return (await this.#database.read(() => query, this.#reserve.ask)).map((row) => claimedIn(sql, queue, row));
  }

  /** A claim can commit long before its answer arrives or times out. This renews its leases meanwhile, and hands them back after a failure. */
  async during<Result>({ queue, lease, leaseMs }: Wanted, claim: () => Promise<Result>): Promise<Result> {
    await this.lost.beforeClaim(queue);
    let isWaiting = true;
    const renew = async (): Promise<void> => {
      // The claim itself reports an outage.
      await this.#claimedWith(queue, [lease])
        .then((jobs) => this.renew(jobs))
        .catch(() => undefined);
      if (isWaiting) timer.refresh();
    };
    const timer = setTimeout(renew, Math.min(UNANSWERED_MS, leaseMs / 4)).unref();
    try {
      return await claim();
    } catch (error) {
      if (!isRefusal(asAyesError(error))) this.lost.add(queue, String(lease));
      throw error;
    } finally {
      isWaiting = false;
      clearTimeout(timer);
    }
  }

  async leased(queue: string, id: string, text: string): Promise<ClaimedJob | undefined> {
    const home = await this.#database.findExisting();
    if (!home) return undefined;
    const { number, lease } = leaseOf({ lease: text });
    const [row] = await this.#database.read(
      (sql) =>
        q`select ${leaseColumns(sql)} from ${sql.jobs} j where number = ${sql.value(number)} and lease = ${sql.value(lease)} and queue = ${sql.value(queue)}`,
    );
    const job = row && claimedIn(home.sql, queue, row);
    return job?.id === id ? job : undefined;
  }

  /** Notices outages of the database by a request to it. */
  async watch<Answer>(request: Promise<Answer>): Promise<Answer> {
    const startedAt = performance.now();
    try {
      const answer = await request;
      const now = performance.now();
      const hasStalled = now - startedAt > STALL_MS && now - this.#recoveredAt > STALL_EVERY_MS;
      if (this.#isDown || hasStalled) this.#recoveredAt = now;
      this.#isDown = false;
      return answer;
    } catch (error) {
      this.#isDown ||= asAyesError(error).kind === "unavailable";
      throw error;
    }
  }
}

/** Each row holds the number of a job, its lease, and the length of the lease. */
function heartbeatOf(sql: Sql, rows: readonly (readonly number[])[]): Fragment {
  const beats = sql.forEach(rows, ([number = 0, lease = 0, leaseMs = 0]) =>
    columns(number, lease, q`${sql.now} + ${leaseMs}`),
  );
  // Without the WHERE clause, SQLite would take ON CONFLICT for a part of a join.
  return q`insert into ${sql.leases} (number, lease, expires_at) select * from (${beats}) beats where true
    ${sql.onConflict(q`number, lease`, q`expires_at = ${sql.proposed("expires_at")}`)}`;
}

function leaseColumns(sql: Sql): Fragment {
  const counted = [q`sort_at - started_at`, "attempt", "crashes", "suspect"] as const;
  return columns(
    "number",
    "lease",
    sql.storedText("id"),
    ...counted,
    "sent_at",
    "due_at",
    "started_at",
    "max_attempts",
  );
}

function leaseIn([number, lease]: Row): string {
  return leaseText({ number: Number(number), lease: Number(lease) });
}

function claimedIn(sql: Sql, queue: string, row: Row): ClaimedJob {
  const [, , id, leaseMs, attempt, crashes, suspect, sentAt, dueAt, startedAt, maxAttempts] = row;
  const counted = {
    leaseMs: Number(leaseMs),
    attempt: Number(attempt),
    crashes: Number(crashes),
    maxAttempts: numberIn(maxAttempts),
  };
  const times = { sentAt: Number(sentAt), dueAt: Number(dueAt), startedAt: Number(startedAt) };
  const flags = { isSuspect: suspect !== null, hasHistory: true };
  return { queue, id: sql.idIn(id), lease: leaseIn(row), data: undefined, ...flags, ...counted, ...times };
}
