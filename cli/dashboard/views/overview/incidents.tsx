/** What the first page says about queues that are failing, paused or blocked, with their charts and causes. */

import type { Activity } from "../../../../runtime/addons/jobs/observability/failures.js";
import type { QueueOverview } from "../../../../runtime/addons/jobs/overview.js";
import { spanText } from "../../../diagram/spans.js";
import { many } from "../../parts/amounts.js";
import type { Headline } from "../headline.js";
import { ActivityChart, FailureCauses } from "../jobs/failures.js";
import { clockText } from "../jobs/labels.js";
import { ACTIVITY_POLL_MS, jobHref, queueHref, readActivity, useJobPoll } from "../jobs/requests.js";

/** `activity` is undefined until it has been read. */
export type Watched = { overview: QueueOverview; activity: Activity | undefined };

/** Each watched queue costs a scan of its recent jobs. */
const MAX_WATCHED = 3;
/** With more dead letters than this, their causes say more than their names. */
export const MANY_DEAD_LETTERS = 25;
/** Fewer failures than this are part of a normal day. */
const MANY_FAILURES = 10;
const NORMAL_SHARE = 0.05;
const OUTAGE_SHARE = 0.5;
/** A queue with so many retrying jobs is reported, however many other jobs succeed. */
const RETRY_BACKLOG = 1000;

/** The queues with the most failures, or else the busiest queue. */
export function useWatched(queues: readonly QueueOverview[] = []): Watched[] {
  const troubled = queues
    .filter(({ retrying, failed, pausedAt }) => retrying > 0 || failed > MANY_DEAD_LETTERS || pausedAt !== undefined)
    .sort(
      (one, other) => urgencyOf(other) - urgencyOf(one) || other.failed + other.retrying - one.failed - one.retrying,
    );
  const rateOf = ({ recent, running }: QueueOverview): number => recent.donePerMinute + running;
  const busiest = queues
    .filter(rateOf)
    .sort((one, other) => rateOf(other) - rateOf(one))
    .slice(0, 1);
  const chosen = troubled.length > 0 ? troubled.slice(0, MAX_WATCHED) : busiest;
  const names = chosen.map(({ queue }) => queue).sort();
  const read = async () =>
    new Map(await Promise.all(names.map(async (queue) => [queue, await readActivity(queue)] as const)));
  const { answer, problem } = useJobPoll(read, `${names} ${chosen.some(urgencyOf)}`, ACTIVITY_POLL_MS);
  return chosen.map((overview) => ({ overview, activity: problem ? undefined : answer?.get(overview.queue) }));
}

function urgencyOf({ retrying }: QueueOverview): number {
  return retrying < MANY_FAILURES ? 0 : retrying;
}

export function failing({ overview: { queue, retrying, failed, pausedAt }, activity }: Watched): Headline | undefined {
  const { done = 0, failures = 0 } = activity?.recent ?? {};
  const share = failures / Math.max(1, done + failures);
  const isOutage = retrying + failed > 0 && failures >= MANY_FAILURES && share >= OUTAGE_SHARE;
  const isNormal = done > 0 && share < NORMAL_SHARE && retrying < RETRY_BACKLOG;
  if (!isOutage && (retrying < MANY_FAILURES || isNormal)) return undefined;
  const rate = failures > 0 ? `${Math.max(1, Math.round(share * 100))}% of its recent attempts have failed. ` : "";
  const { commonest } = activity ?? {};
  return {
    tone: isOutage ? "bad" : "warn",
    says:
      retrying === 0
        ? `Jobs in ${queue} are failing.`
        : `${many(retrying, "job")} in ${queue} ${retrying === 1 ? "is" : "are"} retrying.`,
    so:
      rate + (commonest ? `The most common error, since ${clockText(commonest.since)}, is “${commonest.cause}”.` : ""),
    ...(pausedAt === undefined && { pausing: { queue, isPaused: false } }),
  };
}

export function paused(queues: readonly QueueOverview[]): Headline | undefined {
  const [first, ...others] = queues
    .filter(({ pausedAt }) => pausedAt !== undefined)
    .sort((one, other) => other.waiting - one.waiting);
  if (!first) return undefined;
  const { queue, waiting, pausedAt = 0 } = first;
  return {
    tone: "warn",
    says: `The queue ${queue} has been paused since ${clockText(pausedAt)}.`,
    so: `It has ${many(waiting, "waiting job")}.${alsoIn(others)}`,
    pausing: { queue, isPaused: true },
  };
}

export function blocked(queues: readonly QueueOverview[]): Headline | undefined {
  const [first, ...others] = queues
    .flatMap(({ queue, blocked }) => (blocked ? { queue, ...blocked } : []))
    .sort((one, other) => other.count - one.count);
  if (!first) return undefined;
  const { queue, count, oldestMs, by, groups } = first;
  const more = groups > 1 ? ` and ${many(groups - 1, "other dead letter")}` : "";
  return {
    tone: "bad",
    says: `${many(count, "job")} in ${queue} ${count === 1 ? "is" : "are"} blocked by job ${by}${more}.`,
    so: `The oldest has waited for ${spanText(oldestMs)}. A group waits until its dead letter is retried, cancelled or removed.${alsoIn(others)}`,
    link: { href: jobHref({ queue, id: by }), label: "Open the dead letter" },
  };
}

function alsoIn(others: readonly unknown[]): string {
  return others.length === 0 ? "" : ` The Jobs tab shows the same for ${many(others.length, "more queue")}.`;
}

export function WatchedQueue({ watched: { overview, activity } }: { watched: Watched }) {
  const { queue, failed, retrying, pausedAt } = overview;
  return (
    <section class="watched" data-watched={queue}>
      <h2>
        <a href={queueHref(queue)}>{queue}</a>
      </h2>
      {activity && <ActivityChart activity={activity} />}
      {(failed > MANY_DEAD_LETTERS || retrying > 0 || pausedAt !== undefined) && <FailureCauses overview={overview} />}
    </section>
  );
}
