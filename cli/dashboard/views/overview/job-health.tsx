/** What the first page says about jobs, in every engine: dead-lettered jobs by name, expired leases, and queues that no worker serves. */

import type { QueueOverview } from "../../../../runtime/addons/jobs/overview.js";
import type { JobInfo } from "../../../../runtime/api/jobs.js";
import { listed } from "../../../../runtime/support/text.js";
import { spanText } from "../../../diagram/spans.js";
import type { Refusal } from "../../live/ask.js";
import { now } from "../../live/cluster.js";
import { may } from "../../live/session.js";
import { agoText, countText, many } from "../../parts/amounts.js";
import { hrefOf } from "../../parts/route.js";
import { Text } from "../../parts/text.js";
import type { Headline } from "../headline.js";
import { firstLine } from "../jobs/labels.js";
import { jobHref, readJobs, readQueues, useJobPoll } from "../jobs/requests.js";
import { blocked, failing, MANY_DEAD_LETTERS, paused, useWatched, type Watched, WatchedQueue } from "./incidents.js";

type FailedJob = Pick<JobInfo, "queue" | "id" | "attempt" | "error" | "compensation" | "notUndone"> & {
  at?: number | undefined;
};
/** `failed` has the dead-lettered jobs that were read, with the fully compensated sagas last. */
type Found = { queues: readonly QueueOverview[]; failed: readonly FailedJob[] };
type QueueCount = { queue: string; count: number };
/** `found` and `problem` are undefined until the first response. After a failure, the old counts are dropped. */
export type JobHealth = { found: Found | undefined; problem: Refusal | undefined; watched: readonly Watched[] };

const EVERY_MS = 3000;
/** How many dead-lettered jobs are named. */
const NAMED = 5;
/** How many dead-lettered jobs of a queue are checked for a finished compensation. */
const EXAMINED = 100;
const QUEUES_NAMED = 3;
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
  const { answer, problem } = useJobPoll(async () => (isAllowed ? read() : NOTHING), `${isAllowed}`, EVERY_MS);
  const found = problem ? undefined : answer;
  return { found, problem, watched: useWatched(found?.queues) };
}

async function read(): Promise<Found> {
  const queues = await readQueues();
  const named = queues.filter(({ failed }) => failed > 0).slice(0, NAMED);
  const lists = await Promise.all(named.map((queue) => readFailed(queue, Math.floor(NAMED / named.length))));
  return {
    queues,
    failed: lists.flat().sort((one, other) => Number(isCompensated(one)) - Number(isCompensated(other))),
  };
}

async function readFailed({ queue, failed }: QueueOverview, limit: number): Promise<FailedJob[]> {
  const { jobs } = await readJobs(queue, { state: "failed", view: "brief", limit: String(limit) });
  if (jobs.length >= failed || !jobs.some(isCompensated)) {
    return jobs.map((job) => ({ ...job, at: job.finishedAt ?? job.errors.at(-1)?.at }));
  }
  // Compensated sagas can pile up in front of a job that needs attention. Summaries have no data, so more can be read.
  const summaries = await readJobs(queue, { limit: String(EXAMINED) });
  return summaries.jobs.filter(({ state }) => state === "failed").map((job) => ({ ...job, queue }));
}

function isCompensated({ compensation, notUndone }: FailedJob): boolean {
  return compensation === "done" && !notUndone;
}

/** Returns a headline for each kind of problem, the most urgent first. The list is empty only if the jobs are known to be well. */
export function jobHeadlines({ found, problem, watched }: JobHealth): Headline[] {
  if (problem) return [{ tone: "bad", says: "The jobs cannot be read.", so: problem.text }];
  if (!found) return [{ tone: "unknown", says: "Checking the queues…", so: "Their state appears here in a moment." }];
  const { queues } = found;
  const headlines = [
    ...watched.map(failing),
    blocked(queues),
    deadLettered(found),
    paused(queues),
    ...[abandoned, stalled, compensated].map((check) => check(found)),
  ];
  return headlines.filter((headline) => headline !== undefined);
}

function deadLettered({ queues, failed }: Found): Headline | undefined {
  const counts = countsOf(queues, (queue) => queue.failed - compensatedIn(queue, failed));
  const count = sumOf(counts);
  if (count === 0) return undefined;
  const open = failed.filter((job) => !isCompensated(job));
  if (count === 1 && open[0]) return { tone: "bad", ...aboutOne(open[0]) };
  const says = `${many(count, "job")} in ${placeOf(counts)} ${count === 1 ? "is" : "are"} dead-lettered.`;
  const isUnsure = open.length < count && failed.some(isCompensated);
  const caveat = isUnsure ? " Not all jobs were checked, so this count may include compensated sagas." : "";
  return { tone: "bad", says, so: `A dead-lettered job stays until you retry, cancel or remove it.${caveat}` };
}

function compensated({ queues, failed }: Found): Headline | undefined {
  const counts = countsOf(queues, (queue) => compensatedIn(queue, failed));
  const [first, second] = failed.filter(isCompensated);
  if (!first) return undefined;
  if (!second) return { tone: "warn", ...aboutOne(first) };
  const says = `${many(sumOf(counts), "saga")} in ${placeOf(counts)} are dead-lettered.`;
  const so = "All their compensations have finished. Cancel or remove the jobs to clear this notice.";
  return { tone: "warn", says, so };
}

function aboutOne({ id, queue, compensation, notUndone }: FailedJob): Pick<Headline, "says" | "so"> {
  const so = compensation ? AFTER_COMPENSATION[compensation] : "It will not run again until you retry it.";
  return {
    says: `Job ${id} in ${queue} is dead-lettered.`,
    so: notUndone ? "A compensation was skipped. Open the job to see which." : so,
  };
}

function abandoned({ queues }: Found): Headline | undefined {
  const counts = countsOf(queues, ({ expiredLeases }) => expiredLeases);
  const count = sumOf(counts);
  if (count === 0) return undefined;
  const says = `${many(count, "lease")} in ${namesOf(counts)} ${count === 1 ? "has" : "have"} expired.`;
  const which = counts.length === 1 ? "this queue" : "each of these queues";
  const so = `A worker is down or frozen, and no other worker has taken over yet. Check that ${which} has a worker.`;
  return { tone: "warn", says, so };
}

function stalled({ queues }: Found): Headline | undefined {
  const idle = queues.filter(
    ({ running, oldestMs, pausedAt }) => pausedAt === undefined && running === 0 && oldestMs >= STALLED_MS,
  );
  const [worst, ...others] = idle.toSorted((one, other) => other.oldestMs - one.oldestMs);
  if (!worst) return undefined;
  const late = worst.ready > 0 ? `A job in ${worst.queue} has been ready` : `A schedule of ${worst.queue} has been due`;
  const says = `${late} for ${spanText(worst.oldestMs)}.`;
  const also = others.length > 0 ? ` Also check ${namesOf(others)}.` : "";
  return { tone: "warn", says, so: `No job of this queue is running. Check that it has a worker.${also}` };
}

function compensatedIn({ queue }: QueueOverview, failed: readonly FailedJob[]): number {
  return failed.filter((job) => job.queue === queue && isCompensated(job)).length;
}

function countsOf(queues: readonly QueueOverview[], countOf: (queue: QueueOverview) => number): QueueCount[] {
  return queues.map((one) => ({ queue: one.queue, count: countOf(one) })).filter(({ count }) => count > 0);
}

function sumOf(counts: readonly QueueCount[]): number {
  return counts.reduce((sum, { count }) => sum + count, 0);
}

function placeOf(counts: readonly QueueCount[]): string {
  return counts.length === 1 ? namesOf(counts) : many(counts.length, "queue");
}

function namesOf(queues: readonly { queue: string }[]): string {
  const names = queues.slice(0, QUEUES_NAMED).map(({ queue }) => queue);
  const rest = queues.length - names.length;
  return listed(rest > 0 ? [...names, many(rest, "more queue")] : names);
}

export function JobProblems({ health }: { health: JobHealth }) {
  return (
    <>
      {health.watched.map((watched) => (
        <WatchedQueue key={watched.overview.queue} watched={watched} />
      ))}
      <DeadLetters health={health} />
    </>
  );
}

/** Leaves out the queues whose dead letters are shown by cause. */
function DeadLetters({ health: { found, watched } }: { health: JobHealth }) {
  const isLeft = ({ queue }: { queue: string }): boolean =>
    !watched.some(({ overview }) => overview.queue === queue && overview.failed > MANY_DEAD_LETTERS);
  const named = found?.failed.filter(isLeft).slice(0, NAMED) ?? [];
  if (!found || named.length === 0) return null;
  const others = found.queues.filter(isLeft).reduce((sum, { failed }) => sum + failed, 0) - named.length;
  return (
    <section class="dead-letters" aria-label="Dead-lettered jobs">
      {named.map((job) => (
        <DeadLetter key={`${job.queue} ${job.id}`} job={job} />
      ))}
      {others > 0 && <a href={hrefOf("jobs")}>and {countText(others)} more</a>}
    </section>
  );
}

function DeadLetter({ job }: { job: FailedJob }) {
  const { queue, id, attempt, error = "", at } = job;
  return (
    <article class="card" data-job={id}>
      <header>
        <a href={jobHref({ queue, id })}>
          <Text>{queue}</Text> / <Text>{id}</Text>
        </a>
        <span class="faint">
          dead-lettered after {many(attempt, "attempt")}
          {at !== undefined && `, ${agoText(at, now.value)}`}
          {isCompensated(job) && ", and compensated"}
        </span>
      </header>
      <p class="bad">
        <Text most={300}>{firstLine(error)}</Text>
      </p>
    </article>
  );
}
