/** Finds the states of jobs by their ids, without reading their data. */

import { q, trusted } from "../../../../participants/sql-branch/fragment.js";
import { JOBS_TABLE, OWNER, REPLACED } from "../../../databases/jobs/layout.js";
import type { Script } from "../../../databases/jobs/script.js";
import { columns, flag, type Sql, withIds } from "../../../databases/jobs/sql.js";
import type { Located, NewJob } from "../../job-store.js";
import { chunksOf } from "../../key-requests.js";
import { EXPIRY_GRACE_MS } from "../../policy.js";
import { addressing, recipientsOf } from "../../sagas/recipients.js";
import { summaryColumns, summaryIn } from "./summaries.js";

const IDS_PER_QUERY = 500;
const HAS_ID = q`reserved in (${OWNER}, ${REPLACED})`;

export function* locating(sql: Sql, queue: string, ids: readonly string[]): Script<Located[]> {
  const found = new Map(ids.map((id): [string, Located] => [id, {}]));
  const [row, since] = [trusted(JOBS_TABLE), q`${sql.now} - ${EXPIRY_GRACE_MS}`];
  const isRenewed = q`exists (select 1 from ${sql.leases} l where l.number = ${row}.number and l.lease = ${row}.lease and expires_at > ${since})`;
  const isExpired = q`case when lease is not null then ${flag(q`sort_at <= ${since} and not ${isRenewed}`)} end`;
  for (const some of chunksOf(ids, IDS_PER_QUERY)) {
    const rows = yield sql.onPrimary(
      q`select ${summaryColumns(sql)}, reserved, ${isExpired} as expired ${withIds(sql, queue, some)} and ${HAS_ID}`,
    );
    for (const selected of rows) {
      const [job, [reserved, expired]] = [summaryIn(sql, selected), selected.slice(-2)];
      const located = found.get(job.id) ?? {};
      if (Number(reserved) === OWNER) located.newest = job;
      if (expired !== null)
        located.lease = { sentAt: job.sentAt, isCancelled: job.state !== "running", isExpired: Number(expired) === 1 };
    }
  }
  return ids.map((id) => found.get(id) ?? {});
}

/** Whether another job has the id, and this job is not running either. It locks nothing. */
export function* isReplaced(sql: Sql, job: { queue: string; id: string; sentAt: number }): Script<boolean> {
  // With a plain condition on the queue, PostgreSQL could search the index of stages, and a serializable child would read its siblings' events.
  const inQueue = q`${flag(q`queue = ${sql.value(job.queue)}`)} = 1`;
  const named = q`from ${sql.jobs} ${sql.using("id")} where id ${sql.among([job.id])}`;
  const rows = yield [q`select ${columns("sent_at", "state")} ${named} and ${inQueue} and ${HAS_ID}`];
  return rows.length > 0 && !rows.some(([sentAt, state]) => Number(sentAt) === job.sentAt && state !== "cancelled");
}

/** Returns the function of `addressing`. It reads nothing unless a job is an event. */
export function* addressingEvents(sql: Sql, jobs: readonly NewJob[]): Script<(job: NewJob) => NewJob> {
  const recipients = recipientsOf(jobs);
  const sendTimes = new Map<string, number>();
  for (const [queue, names] of Map.groupBy(recipients, (name) => name.queue)) {
    for (const some of chunksOf([...new Set(names.map(({ id }) => id))], IDS_PER_QUERY)) {
      const rows = yield [
        q`select ${columns(sql.storedText("id"), "sent_at")} ${withIds(sql, queue, some)} and reserved = ${OWNER} and kept_until is null`,
      ];
      for (const [id, sentAt] of rows) sendTimes.set(`${queue} ${sql.idIn(id)}`, Number(sentAt));
    }
  }
  return addressing(
    jobs,
    recipients.map(({ queue, id }) => sendTimes.get(`${queue} ${id}`)),
  );
}
