/** The jobs of a queue, failed ones first. Each opens to show its data and its error, and can be tried again or removed. */

import type { JobStatus } from "../../../../runtime/jobs/inspection.js";
import { ask, part, tell } from "../../live/ask.js";
import { now } from "../../live/cluster.js";
import { usePolled } from "../../live/polled.js";
import { may } from "../../live/session.js";
import { agoText, countText, many } from "../../parts/amounts.js";
import { Cell } from "../../parts/cell.js";
import { confirm } from "../../parts/confirm.js";
import { valueText } from "../../parts/key.js";
import { hrefOf, refine, route } from "../../parts/route.js";
import { Scroller } from "../../parts/scroller.js";
import { Alert, Lines, Text } from "../../parts/text.js";

const EVERY_MS = 2000;
/** Of each kind. */
const SHOWN_MOST = 100;
const TONES = {
  failed: "bad",
  running: "good",
  waiting: "faint",
  scheduled: "faint",
  done: "good",
  cancelled: "faint",
} as const;
const COLUMNS = ["State", "Attempts", "Group", "Due"];

type Listed = { jobs: JobStatus[] };

export function QueueView({ queue }: { queue: string }) {
  const read = () => ask<Listed>(`v1/jobs/${part(queue)}`, { limit: String(SHOWN_MOST) });
  const { answer, problem, again } = usePolled(read, queue, EVERY_MS);
  const jobs = answer?.jobs;
  const failed = jobs?.filter(({ state }) => state === "failed").length ?? 0;
  return (
    <section>
      <div class="head">
        <h1>
          <Text>{queue}</Text>
        </h1>
        <p class="faint" role="status">
          {jobs ? summaryOf(jobs) : "asking…"}
        </p>
        <a href={hrefOf("jobs")}>All queues</a>
        {failed > 0 && may("transact") && (
          <button type="button" onClick={() => askToRetry(queue, undefined, again)}>
            Retry all that failed
          </button>
        )}
      </div>
      <Alert>{problem?.text}</Alert>
      {jobs?.length === 0 && <p class="empty">This queue has no jobs.</p>}
      {jobs !== undefined && jobs.length > 0 && (
        <Scroller class="wide stacked">
          <table class="facts">
            <thead>
              <tr>
                <th scope="col">Job</th>
                {COLUMNS.map((name) => (
                  <th key={name} scope="col">
                    {name}
                  </th>
                ))}
                {may("transact") && <th scope="col">Do</th>}
              </tr>
            </thead>
            <tbody>
              {jobs.map((job) => (
                <Job key={`${job.state} ${job.id}`} queue={queue} job={job} again={again} />
              ))}
            </tbody>
          </table>
        </Scroller>
      )}
    </section>
  );
}

function summaryOf(jobs: readonly JobStatus[]): string {
  const counts = (["failed", "running", "waiting"] as const).map((kind) => {
    const count = jobs.filter(({ state }) => state === kind).length;
    return `${count === SHOWN_MOST ? `${countText(count)} or more` : countText(count)} ${kind}`;
  });
  return `${many(jobs.length, "job")}: ${counts.join(", ")}`;
}

type JobProps = { queue: string; job: JobStatus; again(): void };

function Job({ queue, job, again }: JobProps) {
  const { id, state, attempt, sentAt, dueAt, group, error } = job;
  const isOpen = route.value.query.get("job") === id;
  return (
    <>
      <tr data-job={id}>
        <th scope="row">
          <button
            type="button"
            class="quiet plain"
            aria-expanded={isOpen}
            onClick={() => refine({ job: isOpen ? "" : id })}
          >
            <Text most={60}>{id}</Text>
          </button>
        </th>
        <Cell name="State">
          <span class={`mark ${TONES[state]}`}>{state}</span>
          {error !== undefined && !isOpen && (
            <span class="why faint">
              <Text most={120}>{error.split("\n", 1)[0] ?? ""}</Text>
            </span>
          )}
        </Cell>
        <Cell name="Attempts">{countText(attempt)}</Cell>
        <Cell name="Group">{group === undefined ? "–" : <Text most={60}>{group}</Text>}</Cell>
        <Cell name="Due">{whenText(dueAt ?? sentAt)}</Cell>
        {may("transact") && (
          <Cell name="Do">
            <Actions queue={queue} job={job} again={again} />
          </Cell>
        )}
      </tr>
      {isOpen && (
        <tr>
          <td class="whole" colSpan={COLUMNS.length + 2}>
            <div class="answer">
              {error !== undefined && <Lines class="bad">{error}</Lines>}
              {state !== "scheduled" && <Data queue={queue} id={id} />}
            </div>
          </td>
        </tr>
      )}
    </>
  );
}

function Actions({ queue, job, again }: JobProps) {
  const { id, state } = job;
  if (state === "scheduled") return null;
  return (
    <div class="buttons">
      {state === "failed" && (
        <button type="button" aria-label={`Retry ${id}`} onClick={() => askToRetry(queue, id, again)}>
          Retry
        </button>
      )}
      <button type="button" aria-label={`Remove ${id}`} onClick={() => askToRemove(queue, job, again)}>
        Remove
      </button>
    </div>
  );
}

function whenText(at: number): string {
  return at > now.value ? new Date(at).toLocaleString("en-GB") : agoText(at, now.value);
}

/** The data changes when the job is sent again with `replace`. */
function Data({ queue, id }: { queue: string; id: string }) {
  const read = () => ask<{ jobs: { data?: unknown; bytes?: string }[] }>(`v1/jobs/${part(queue)}`, { id });
  const { answer, problem } = usePolled(read, `${queue} ${id}`, EVERY_MS);
  const [job] = answer?.jobs ?? [];
  return (
    <>
      <Alert>{problem?.text}</Alert>
      {job && <Lines>{job.bytes === undefined ? JSON.stringify(job.data, undefined, 2) : valueText(job)}</Lines>}
    </>
  );
}

function askToRetry(queue: string, id: string | undefined, again: () => void): void {
  confirm({
    title: id === undefined ? `Try all failed jobs of ${queue} again?` : `Try ${id} again?`,
    body: <p>Workers begin with the first attempt. Mend first what has made it fail.</p>,
    yes: "Retry",
    act: async () => {
      await tell("v1/retries", "jobs", { queue, id });
      again();
    },
  });
}

function askToRemove(queue: string, { id, state }: JobStatus, again: () => void): void {
  confirm({
    title: `Remove ${id}?`,
    body: (
      <p>
        Nobody will work it, and it cannot be brought back.
        {state === "running" && " A worker has it: what that writes in job.transaction is refused."}
      </p>
    ),
    yes: "Remove",
    act: async () => {
      await tell(`v1/jobs/${part(queue)}?id=${encodeURIComponent(id)}`, "jobs", {}, "DELETE");
      again();
    },
  });
}
