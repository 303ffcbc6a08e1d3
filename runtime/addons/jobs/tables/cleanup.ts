/** Deletes finished jobs when their retention ends, and the heartbeats of leases that have ended. */

import { Rounds } from "../../../async/background-loop.js";
import type { LoopHealth } from "../../../diagnostics/outages.js";
import { type Fragment, q } from "../../../participants/sql-branch/fragment.js";
import { OWNER, REPLACED, STAGE } from "../../databases/jobs/layout.js";
import type { Script } from "../../databases/jobs/script.js";
import { columns, inStage, type Sql, update } from "../../databases/jobs/sql.js";
import { ERASED } from "./endings.js";
import type { JobDatabase } from "./job-database.js";

const STAGES = [STAGE.done, STAGE.cancelled, STAGE.forgotten];
const BATCH = 2000;
/** The least time between two rounds, unless rows were left. It is at least `REST_FACTOR` times as long as the last batch took. */
const REST_MS = 1000;
const REST_FACTOR = 20;
/** How often a process looks for rows in the queues that it does not work on, and for old heartbeats. */
const SWEEP_MS = 60_000;

/** The clauses that select the rows of a queue whose clean-up has become due after `since`. */
export function cleanupIn(sql: Sql, queue: string | Fragment, since: number): Fragment {
  return q`${inStage(sql, STAGES, queue)} and sort_rank = 0 and sort_at between ${sql.value(since)} and ${sql.now} order by stage, queue, sort_rank, sort_at`;
}

export class Cleanup {
  readonly #database: JobDatabase;
  readonly #health: LoopHealth;
  readonly #rounds = new Rounds(() => this.#round());
  /** The number of requests for each queue. A batch may not see the job whose end has caused a later request. */
  readonly #queues = new Map<string, number>();
  #notBefore = 0;
  /** The first round sweeps, so that processes which only drain a queue do it, too. */
  #sweepAt = 0;
  readonly #startedAt = performance.now();

  constructor(database: JobDatabase, health: LoopHealth) {
    this.#database = database;
    this.#health = health;
  }

  /** Has the next round look at this queue. */
  request(queue: string): void {
    if (!this.#queues.has(queue)) this.#rounds.wake(Math.max(0, this.#notBefore - performance.now()));
    this.#queues.set(queue, (this.#queues.get(queue) ?? 0) + 1);
  }

  /** Starts a round if the other queues have not been looked at for a while. */
  sweepIfDue(): void {
    const now = performance.now();
    if (now >= (this.#sweepAt || this.#startedAt + SWEEP_MS)) this.#rounds.wake(Math.max(0, this.#notBefore - now));
  }

  async close(): Promise<void> {
    await this.#rounds.close();
    this.#health.reset();
  }

  async #round(): Promise<number | undefined> {
    const startedAt = performance.now();
    try {
      if (startedAt >= this.#sweepAt) await this.#sweep();
      const { hasMore, tookMs } = await this.#cleanRequested();
      this.#health.reset();
      this.#notBefore = performance.now() + (hasMore ? 0 : Math.min(SWEEP_MS, Math.max(REST_MS, tookMs * REST_FACTOR)));
    } catch (error) {
      this.#notBefore = performance.now() + Math.max(REST_MS, this.#health.failed(error, startedAt));
    }
    return this.#queues.size > 0 ? Math.max(0, this.#notBefore - performance.now()) : undefined;
  }

  async #sweep(): Promise<void> {
    this.#sweepAt = performance.now() + SWEEP_MS;
    for (const queue of await this.#database.transaction(sweeping)) this.#queues.set(queue, 0);
  }

  /** `tookMs` is the time that was spent on finding nothing. It grows while an old transaction keeps dead rows in the index. */
  async #cleanRequested(): Promise<{ hasMore: boolean; tookMs: number }> {
    const outcome = { hasMore: false, tookMs: 0 };
    for (const [queue, requests] of [...this.#queues]) {
      const startedAt = performance.now();
      const count = await this.#database.transaction((sql) => cleaning(sql, queue));
      if (count === BATCH) outcome.hasMore = true;
      else if (this.#queues.get(queue) === requests) this.#queues.delete(queue);
      outcome.tookMs = Math.max(outcome.tookMs, performance.now() - startedAt);
    }
    return outcome;
  }
}

/**
 * Returns the number of rows. A row whose id still deduplicates only loses its data. So does a row whose predecessor still has a lease,
 * because a send that finds no row for its id does not wait for that lease.
 */
function* cleaning(sql: Sql, queue: string): Script<number> {
  const follows = q`(select 1 from ${sql.jobs} earlier ${sql.using("id")} where earlier.id = j.id and earlier.queue = j.queue and earlier.reserved = ${REPLACED} limit 1) is not null`;
  const deduplicates = q`case when deduplicates_until is null then 0
    when reserved = ${OWNER} and (deduplicates_until > ${sql.now} or ${follows}) then 1 else 0 end`;
  const rows = yield [
    q`select ${columns("number", deduplicates)} ${cleanupIn(sql, queue, 0)} limit ${BATCH} ${sql.skipLocked}`,
  ];
  const [deleted = [], forgotten = []] = [0, 1].map((kind) =>
    rows.filter((row) => Number(row[1]) === kind).map(([number]) => Number(number)),
  );
  if (deleted.length > 0) yield [sql.deleteFrom(sql.jobs, q`number ${sql.among(deleted)}`)];
  const nextAt = q`case when deduplicates_until > ${sql.now} then deduplicates_until else ${sql.now} + ${SWEEP_MS} end`;
  if (forgotten.length > 0) yield [update(sql, forgotten, { ...ERASED, stage: STAGE.forgotten, sort_at: nextAt })];
  return rows.length;
}

/** Deletes old heartbeats, and returns the queues whose clean-up is due. It reads one row of each queue. */
function* sweeping(sql: Sql): Script<string[]> {
  const isHeld = q`exists (select 1 from ${sql.jobs} j where j.number = l.number and j.lease = l.lease)`;
  for (let count = BATCH; count === BATCH;) {
    const ended = yield [
      q`select ${columns("number", "lease")} from ${sql.leases} l where expires_at < ${sql.now} and not ${isHeld} limit ${BATCH} ${sql.skipLocked}`,
    ];
    count = ended.length;
    const among = (column: number) => sql.among([...new Set(ended.map((row) => Number(row[column])))]);
    if (count > 0)
      yield [q`delete from ${sql.leases} where number ${among(0)} and lease ${among(1)} and expires_at < ${sql.now}`];
  }
  const due: string[] = [];
  for (const stage of STAGES) {
    for (let last: string | undefined = ""; last !== undefined;) {
      const next: Fragment = q`from ${sql.jobs} ${sql.using("stage")} where stage = ${stage} and queue > ${sql.value(last)} order by queue, sort_rank, sort_at limit 1`;
      const [row] = yield [q`select ${columns("queue", q`sort_at - ${sql.now}`)} ${next}`];
      last = row && String(row[0]);
      if (last !== undefined && Number(row?.[1]) <= 0) due.push(last);
    }
  }
  return due;
}
