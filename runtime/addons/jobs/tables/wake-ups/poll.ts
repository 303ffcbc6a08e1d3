/** The one statement by which a process checks all queues that it has subscribed to. */

import { type Fragment, q } from "../../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../../participants/sql-branch/key-branch.js";
import { STAGE } from "../../../databases/jobs/layout.js";
import { columns, INDEX_ORDER, inStage, type Sql } from "../../../databases/jobs/sql.js";
import { cleanupIn } from "../cleanup.js";
import { keyBoundsOf, keyProbes } from "../key-jobs.js";
import { expiredIn } from "../leases.js";

/** What a partial poll covers besides the time since the poll before it. */
const OVERLAP_MS = 2000;
/** Full polls may take this share of the time. They are timed by the database, because the process or the network may be slow. */
const FULL_SHARE = 0.02;
const MAX_PAUSE_MS = 30_000;

export type QueueState = {
  queue: string;
  hasReady: boolean;
  /** How long until the next pending row is due. */
  pendingMs: number;
  hasExpired: boolean;
  needsCleanup: boolean;
  hasKeyJobs: boolean;
  /** Changes when a schedule does. */
  schedules: string;
};

/**
 * While an old transaction keeps dead entries in the index, a full poll reads all of them. So when polls become slow, most of them
 * only look at what has become due lately.
 */
export class Poll {
  #lastTookMs = 0;
  #fullPollAt = 0;
  /** The time of the last poll, by the clock of the database. */
  #polledAt = 0;

  async run(
    sql: Sql,
    queues: readonly string[],
    read: (query: Fragment) => Promise<readonly Row[]>,
  ): Promise<QueueState[]> {
    const since = performance.now() >= this.#fullPollAt ? 0 : this.#polledAt - OVERLAP_MS;
    const given = queues.map((queue, index) => [index, queue, ...keyBoundsOf(queue)]);
    const rows = await read(sql.forEach(given, (values) => probesOf(sql, values, since)));
    this.#polledAt = Number(rows[0]?.[1]);
    if (since === 0) this.#noteFullPoll(Number(rows.at(-1)?.at(-1)) - this.#polledAt);
    return rows.map(([index, now, ready, pendingAt, expired, cleanup, keyJob, ...schedules]) => ({
      queue: queues[Number(index)] ?? "",
      hasReady: ready !== null,
      pendingMs: pendingAt === null ? Number.POSITIVE_INFINITY : Number(pendingAt) - Number(now),
      hasExpired: expired !== null,
      needsCleanup: cleanup !== null,
      hasKeyJobs: keyJob !== null,
      schedules: schedules.slice(0, -1).join(" "),
    }));
  }

  /** One slow poll is no reason for partial ones. */
  #noteFullPoll(tookMs: number): void {
    this.#fullPollAt = performance.now() + Math.min(MAX_PAUSE_MS, Math.min(tookMs, this.#lastTookMs) / FULL_SHARE);
    this.#lastTookMs = tookMs;
  }
}

function probesOf(sql: Sql, [index = q``, queue = q``, ...keys]: readonly Fragment[], since: number): Fragment {
  const lately = since === 0 ? q`` : q` and sort_rank = 0 and sort_at >= ${sql.value(since)}`;
  const first = (stage: number) => q`(select sort_at ${inStage(sql, stage, queue)}${lately} ${INDEX_ORDER} limit 1)`;
  const expired = q`(select 1 ${expiredIn(sql, queue, since)} limit 1)`;
  // A lease with heartbeats expires long after the time in its row.
  const hasQueue = q`(select queue from ${sql.jobs} j where j.number = l.number and j.lease = l.lease) = ${queue}`;
  const unrenewed = q`(select 1 from ${sql.leases} l where expires_at between ${sql.value(since)} and ${sql.now} and ${hasQueue} limit 1)`;
  return columns(
    index,
    sql.now,
    first(STAGE.ready),
    first(STAGE.pending),
    since === 0 ? expired : q`coalesce(${expired}, ${unrenewed})`,
    q`(select 1 ${cleanupIn(sql, queue, since)} limit 1)`,
    ...keyProbes(sql, keys),
    sql.clock,
  );
}
