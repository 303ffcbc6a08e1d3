/** An event from a transaction is delivered later, when another job may have the id. So the job store writes its recipient into it. */

import type { NewJob } from "../job-store.js";
import type { JobName } from "./layout.js";

/** The jobs that the events among these jobs are for. */
export function recipientsOf(jobs: readonly NewJob[]): JobName[] {
  return jobs.flatMap(({ queue, recipient }) => (recipient === undefined ? [] : { queue, id: recipient }));
}

/**
 * Returns a function that adds `JobEvent.sentTo` to an event. `jobs` are all jobs of a commit. `sendTimes` has an entry for each of their
 * recipients: when the unfinished job with that id was sent, if there is one.
 */
export function addressing(
  jobs: readonly NewJob[],
  sendTimes: readonly (number | undefined)[],
): (job: NewJob) => NewJob {
  const events = jobs.filter(({ recipient }) => recipient !== undefined);
  if (events.length === 0) return (job) => job;
  const stored = new Map(events.map((event, index) => [event, sendTimes[index]]));
  const sent = new Set(jobs.map(({ queue, id }) => `${queue} ${id}`));
  return (job) => {
    if (!stored.has(job)) return job;
    const sentAt = stored.get(job);
    // If the commit also sends an id that is in use, it is not known yet which of the two jobs gets the event.
    const sentTo = sent.has(`${job.queue} ${job.recipient}`) ? sentAt === undefined : sentAt;
    return sentTo ? { ...job, data: `{"sentTo":${sentTo},${String(job.data).slice(1)}` } : job;
  };
}
