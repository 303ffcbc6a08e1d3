/** The entry of the pages for jobs, and the table of all queues. */

import type { QueueOverview } from "../../../../runtime/addons/jobs/overview.js";
import { usePolled } from "../../live/polled.js";
import { countText, many } from "../../parts/amounts.js";
import { Cell } from "../../parts/cell.js";
import { route } from "../../parts/route.js";
import { Scroller } from "../../parts/scroller.js";
import { Alert, Text } from "../../parts/text.js";
import { FindJob } from "./find.js";
import { JobView } from "./job.js";
import { figuresOf, QueueView } from "./queue.js";
import { POLL_MS, queueHref, readQueues } from "./requests.js";
import { Schedules } from "./schedules.js";

const STATES = [
  { state: "ready", title: "Ready", tone: "" },
  { state: "delayed", title: "Delayed", tone: "" },
  { state: "retrying", title: "Retrying", tone: "warn" },
  { state: "running", title: "Running", tone: "" },
  { state: "failed", title: "Dead-lettered", tone: "bad" },
] as const;

export function JobsView({ subject }: { subject: string | undefined }) {
  if (subject === undefined) return <Queues />;
  const id = route.value.query.get("job");
  return id === null ? (
    <QueueView key={subject} queue={subject} />
  ) : (
    <JobView key={`${subject} ${id}`} queue={subject} id={id} />
  );
}

function Queues() {
  const { answer: queues, problem } = usePolled(readQueues, "queues", POLL_MS);
  return (
    <section>
      <div class="head">
        <h1>Jobs</h1>
        <p class="faint" role="status">
          {queues ? many(queues.length, "queue") : "loading…"}
        </p>
        <FindJob />
      </div>
      <Alert>{problem?.text}</Alert>
      {queues?.length === 0 && (
        <p class="empty">
          There are no jobs. <code>t.send()</code> enqueues a job if its transaction commits.
        </p>
      )}
      {queues?.[0] && (
        <Scroller class="wide stacked">
          <table class="facts queues">
            <thead>
              <tr>
                <th scope="col">Queue</th>
                {[...STATES, ...figuresOf(queues[0])].map(({ title }) => (
                  <th key={title} scope="col" class="number">
                    {title}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {queues.map((overview) => (
                <Queue key={overview.queue} overview={overview} />
              ))}
            </tbody>
          </table>
        </Scroller>
      )}
      <Schedules />
    </section>
  );
}

function Queue({ overview }: { overview: QueueOverview }) {
  const { queue, expiredLeases, blocked, pausedAt } = overview;
  return (
    <tr data-queue={queue}>
      <th scope="row">
        <a href={queueHref(queue)}>
          <Text>{queue}</Text>
        </a>
        {pausedAt !== undefined && <span class="why warn">paused</span>}
      </th>
      {STATES.map(({ state, title, tone }) => (
        <Cell key={state} name={title} number>
          {overview[state] === 0 ? (
            <span class="faint">0</span>
          ) : (
            <a class={tone} href={queueHref(queue, state)}>
              {countText(overview[state])}
            </a>
          )}
          {state === "ready" && blocked && <span class="why bad">{countText(blocked.count)} blocked</span>}
          {state === "running" && expiredLeases > 0 && (
            <span class="why bad">{many(expiredLeases, "lease")} expired</span>
          )}
        </Cell>
      ))}
      {figuresOf(overview).map(({ title, text, meaning }) => (
        <Cell key={title} name={title} number>
          <span title={meaning}>{text}</span>
        </Cell>
      ))}
    </tr>
  );
}
