/** The page of a queue: its throughput and waiting time, and its jobs by state. */

import { useState } from "preact/hooks";
import type { QueueOverview } from "../../../../runtime/addons/jobs/overview.js";
import type { JobCounts } from "../../../../runtime/api/jobs.js";
import { ask, part } from "../../live/ask.js";
import { countText } from "../../parts/amounts.js";
import { hrefOf, route } from "../../parts/route.js";
import { Text } from "../../parts/text.js";
import { ActivityChart, FailureCauses } from "./failures.js";
import { FindJob } from "./find.js";
import { JobList } from "./job-list.js";
import { optionalSpanText, stateWord, Time, throughputText } from "./labels.js";
import { MatchingForm, matchingIn } from "./matching.js";
import { PauseButton } from "./queue-actions.js";
import { ACTIVITY_POLL_MS, POLL_MS, readActivity, readQueues, useJobPoll } from "./requests.js";
import { Schedules } from "./schedules.js";

/** Each filter with the explanation that its tab has as a tooltip. */
const FILTERS = {
  all: "Dead-lettered jobs come first, then running, waiting and finished jobs",
  waiting: "Ready, delayed or retrying",
  ready: "Due, and waiting for a worker or for an earlier job of the same group",
  delayed: "Not due yet. This includes sagas that sleep or wait for an event",
  retrying: "An attempt has failed, and the backoff has not passed yet",
  running: "Claimed by a worker",
  failed: "Will not run again until it is retried",
  done: "Completed, and kept until keepMs has passed",
  cancelled: "Cancelled, and kept until keepMs has passed",
} as const;

type Filter = keyof typeof FILTERS;
type Figure = { title: string; text: string; meaning: string };

/** Exact counts cost time in proportion to the jobs, so a large queue is counted less often. */
const LARGE_QUEUE = 10_000;
const LARGE_QUEUE_POLL_MS = 15_000;

export function figuresOf({ recent, oldestMs, ready }: QueueOverview): Figure[] {
  return [
    { title: "Throughput", text: throughputText(recent), meaning: "jobs done, last 5 minutes" },
    { title: "Waiting time", text: optionalSpanText(recent.waitMs), meaning: "median, from due to started" },
    { title: "Run time", text: optionalSpanText(recent.runMs), meaning: "median of the last attempts" },
    {
      title: "Oldest ready",
      text: optionalSpanText((ready && oldestMs) || undefined),
      meaning: "waiting for a worker now",
    },
  ];
}

export function QueueView({ queue }: { queue: string }) {
  const { query } = route.value;
  const filter = (Object.keys(FILTERS) as Filter[]).find((name) => name === query.get("state")) ?? "all";
  const page = filter === "all" ? 1 : Math.max(1, Number.parseInt(query.get("page") ?? "", 10) || 1);
  const matching = matchingIn(query);
  const isMatching = Object.keys(matching).length > 0;
  const counts = useCounts(queue);
  const overview = useJobPoll(readQueues, queue).answer?.find((one) => one.queue === queue);
  return (
    <section>
      <div class="head">
        <h1>
          <a href={hrefOf("jobs")}>Jobs</a> / <Text>{queue}</Text>
        </h1>
        {overview?.pausedAt !== undefined && (
          <p class="warn" role="status">
            paused since <Time at={overview.pausedAt} />
          </p>
        )}
        {overview && <PauseButton queue={queue} isPaused={overview.pausedAt !== undefined} />}
        <FindJob preferred={queue} />
      </div>
      {overview && !isMatching && <Health overview={overview} />}
      <nav class="job-filters" aria-label="States">
        {(Object.keys(FILTERS) as Filter[]).map((name) => (
          <a
            key={name}
            href={hrefOf("jobs", queue, { state: name, ...matching })}
            title={FILTERS[name]}
            aria-current={name === filter}
          >
            {stateWord(name)} {counts && !isMatching && <b>{countText(countOf(counts, name))}</b>}
          </a>
        ))}
      </nav>
      <MatchingForm key={JSON.stringify(matching)} queue={queue} state={filter} matching={matching} />
      <JobList
        key={route.value.hash}
        place={{ queue, filter, matching, page }}
        total={counts && !isMatching ? countOf(counts, filter) : undefined}
      />
      <Schedules queue={queue} />
    </section>
  );
}

function Health({ overview }: { overview: QueueOverview }) {
  const { answer: activity } = useJobPoll(() => readActivity(overview.queue), overview.queue, ACTIVITY_POLL_MS);
  return (
    <>
      <div class="queue-health">
        <ul class="queue-figures">
          {figuresOf(overview).map(({ title, text, meaning }) => (
            <li key={title} class="card" data-figure={title}>
              {title} <b>{text}</b> <span class="means">{meaning}</span>
            </li>
          ))}
        </ul>
        {activity && <ActivityChart activity={activity} />}
      </div>
      <FailureCauses overview={overview} />
    </>
  );
}

function useCounts(queue: string): JobCounts | undefined {
  const [everyMs, setEveryMs] = useState(POLL_MS);
  const read = async (): Promise<JobCounts> => {
    const counts = await ask<JobCounts>(`v1/counts/${part(queue)}`);
    setEveryMs(countOf(counts, "all") > LARGE_QUEUE ? LARGE_QUEUE_POLL_MS : POLL_MS);
    return counts;
  };
  return useJobPoll(read, queue, everyMs).answer;
}

function countOf(counts: JobCounts, filter: Filter): number {
  const { waiting, running, failed, done, cancelled } = counts;
  return filter === "all" ? waiting + running + failed + done + cancelled : counts[filter];
}
