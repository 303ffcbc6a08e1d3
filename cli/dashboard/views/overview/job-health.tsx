/** What the first page says about jobs, in every engine: dead-lettered jobs by name, expired leases, and queues that no worker serves. */

import type { JobInfo } from "../../../../runtime/api/jobs.js";
import type { QueueOverview } from "../../../../runtime/jobs/overview.js";
import { spanText } from "../../../diagram/spans.js";
import type { Refusal } from "../../live/ask.js";
import { now } from "../../live/cluster.js";
import { usePolled } from "../../live/polled.js";
import { may } from "../../live/session.js";
import { agoText, countText, many } from "../../parts/amounts.js";
import { hrefOf } from "../../parts/route.js";
import { Text } from "../../parts/text.js";
import type { Headline } from "../headline.js";
import { firstLine } from "../jobs/labels.js";
import { jobHref, readJobs, readQueues } from "../jobs/requests.js";

type Found = { queues: readonly QueueOverview[]; failed: readonly JobInfo[] };
/** Both are undefined until the first response. After a failure, the old counts are dropped. */
export type JobHealth = { found: Found | undefined; problem: Refusal | undefined };

const EVERY_MS = 3000;
/** How many dead-lettered jobs are named. Each costs the transfer of its data. */
const NAMED = 5;
/** A ready job that waits this long while none runs has probably no worker. */
const STALLED_MS = 60_000;
const NOTHING: Found = { queues: [], failed: [] };
/** A saga whose compensation has begun cannot be retried, so it needs other advice than a plain job. */
const AFTER_COMPENSATION: Readonly<Record<NonNullable<JobInfo["compensation"]>, string>> = {
  running: "Its compensations are under way.",
  blocked: "One of its compensations is dead-lettered too. Open the job to see which.",
  done: "All its compensations have finished. Cancel or remove the job to clear this notice.",
};

export function useJobHealth(): JobHealth {
  // A token with prefixes can see neither metrics nor jobs.
  const isAllowed = may("metrics");
  const { answer, problem } = usePolled(async () => (isAllowed ? read() : NOTHING), `${isAllowed}`, EVERY_MS);
  return { found: problem ? undefined : answer, problem };
}

async function read(): Promise<Found> {
  const queues = await readQueues();
  const failing = queues.filter(({ failed }) => failed > 0).slice(0, NAMED);
  const query = { state: "failed", limit: String(Math.floor(NAMED / failing.length)) };
  const lists = await Promise.all(failing.map(({ queue }) => readJobs(queue, query)));
  return { queues, failed: lists.flatMap(({ jobs }) => jobs) };
}

/** Returns undefined only if the jobs are known to be well. */
export function jobHeadline({ found, problem }: JobHealth): Headline | undefined {
  if (problem) return { tone: "bad", says: "The jobs cannot be read.", so: problem.text };
  if (!found) return { tone: "unknown", says: "Checking the queues…", so: "Their state appears here in a moment." };
  return deadLettered(found) ?? abandoned(found) ?? stalled(found);
}

function deadLettered({ queues, failed: [first] }: Found): Headline | undefined {
  const failing = queues.filter(({ failed }) => failed > 0);
  const count = failing.reduce((sum, { failed }) => sum + failed, 0);
  if (count === 0) return undefined;
  const place = failing.length === 1 ? failing[0]?.queue : many(failing.length, "queue");
  if (count === 1 && first) {
    const so = first.compensation
      ? AFTER_COMPENSATION[first.compensation]
      : "It will not run again until you retry it.";
    return { tone: "bad", says: `Job ${first.id} in ${place} is dead-lettered.`, so };
  }
  const says = `${many(count, "job")} in ${place} ${count === 1 ? "is" : "are"} dead-lettered.`;
  return { tone: "bad", says, so: "A dead-lettered job stays until you retry, cancel or remove it." };
}

function abandoned({ queues }: Found): Headline | undefined {
  const [first] = queues.filter(({ expiredLeases }) => expiredLeases > 0);
  if (!first) return undefined;
  const { queue, expiredLeases: count } = first;
  const says = `${many(count, "lease")} in ${queue} ${count === 1 ? "has" : "have"} expired.`;
  const so = "A worker is down or frozen, and no other worker has taken over yet. Check that this queue has a worker.";
  return { tone: "warn", says, so };
}

function stalled({ queues }: Found): Headline | undefined {
  const idle = queues.filter(({ running, oldestMs }) => running === 0 && oldestMs >= STALLED_MS);
  const [worst] = idle.toSorted((one, other) => other.oldestMs - one.oldestMs);
  if (!worst) return undefined;
  const says = `A job in ${worst.queue} has been ready for ${spanText(worst.oldestMs)}.`;
  return { tone: "warn", says, so: "No job of this queue is running. Check that it has a worker." };
}

export function DeadLetters({ health: { found } }: { health: JobHealth }) {
  if (!found || found.failed.length === 0) return null;
  const others = found.queues.reduce((sum, { failed }) => sum + failed, 0) - found.failed.length;
  return (
    <section class="dead-letters" aria-label="Dead-lettered jobs">
      {found.failed.map((job) => (
        <DeadLetter key={`${job.queue} ${job.id}`} job={job} />
      ))}
      {others > 0 && <a href={hrefOf("jobs")}>and {countText(others)} more</a>}
    </section>
  );
}

function DeadLetter({ job: { queue, id, attempt, error = "", errors, finishedAt } }: { job: JobInfo }) {
  const at = finishedAt ?? errors.at(-1)?.at;
  return (
    <article class="card" data-job={id}>
      <header>
        <a href={jobHref({ queue, id })}>
          <Text>{queue}</Text> / <Text>{id}</Text>
        </a>
        <span class="faint">
          failed after {many(attempt, "attempt")}
          {at !== undefined && `, ${agoText(at, now.value)}`}
        </span>
      </header>
      <p class="bad">
        <Text most={300}>{firstLine(error)}</Text>
      </p>
    </article>
  );
}
