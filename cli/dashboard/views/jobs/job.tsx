/** The page of a job: what it is doing, what an operator can do about that, its timeline and its data. */

import type { ComponentChildren } from "preact";
import { hasExpiredLease } from "../../../../runtime/addons/jobs/job-status.js";
import { isUploadQueue } from "../../../../runtime/api/upload-queues.js";
import { listed } from "../../../../runtime/support/text.js";
import { usePolled } from "../../live/polled.js";
import { may } from "../../live/session.js";
import { valueText } from "../../parts/key.js";
import { hrefOf } from "../../parts/route.js";
import { Alert, Lines, Text } from "../../parts/text.js";
import { askToNotify, JobButtons, mayChangeJobs } from "./actions.js";
import { DeletionText } from "./deletion.js";
import { JobLink, jobStatusOf, StatusMark, Time } from "./labels.js";
import { POLL_MS, queueHref, readJob, type ShownJob } from "./requests.js";
import { Timeline } from "./timeline.js";
import { attemptsOf, type History } from "./timeline-entries.js";

/** The times and errors of this many compensations are read. The others show only their state. */
const MAX_COMPENSATIONS = 10;

export function JobView({ queue, id }: { queue: string; id: string }) {
  const { answer: history, problem, again } = usePolled(() => readHistory(queue, id), id, POLL_MS);
  return (
    <section class="job">
      <div class="head">
        <h1>
          <a href={hrefOf("jobs")}>Jobs</a> /{" "}
          <a href={queueHref(queue)}>
            <Text>{queue}</Text>
          </a>{" "}
          / <Text>{id}</Text>
        </h1>
        {history && (
          <p role="status">
            <StatusMark status={jobStatusOf(history.job, history.now)} />
          </p>
        )}
        {history && mayChangeJobs() && <Buttons history={history} changed={again} />}
      </div>
      <Alert>{problem?.text}</Alert>
      {history === null && (
        <p class="empty">
          This job does not exist. It was removed, or it has finished and its <code>keepMs</code> has passed.
        </p>
      )}
      {history && (
        <>
          <Notices history={history} />
          <Timeline history={history} />
          <Details job={history.job} />
        </>
      )}
    </section>
  );
}

/** Resolves with null if there is no such job. */
async function readHistory(queue: string, id: string): Promise<History | null> {
  const { jobs, now } = await readJob(queue, id);
  const [job] = jobs;
  if (!job) return null;
  // Compensations run newest first, so the one that is under way belongs to the earliest of these steps.
  const sent = (job.steps ?? []).flatMap(({ undo }) => (undo && !["held", "dropped"].includes(undo.state) ? undo : []));
  const listings = await Promise.all(sent.slice(0, MAX_COMPENSATIONS).map((undo) => readJob(undo.queue, undo.id)));
  return { job, now, compensations: listings.flatMap((listing) => listing.jobs) };
}

function Buttons({ history: { job, now }, changed }: { history: History; changed(): void }) {
  const awaited = job.waitingFor?.find(({ kind }) => kind === "wait")?.name;
  const isActiveSaga = job.steps !== undefined && (job.state === "waiting" || job.state === "running");
  return (
    <div class="buttons job-actions">
      {isActiveSaga && (
        <button type="button" onClick={() => askToNotify(job, awaited ?? "", changed)}>
          Send event
        </button>
      )}
      <JobButtons job={job} now={now} changed={changed} mayRemove />
    </div>
  );
}

function Notices({ history: { job, now } }: { history: History }) {
  const { undoing, parent, resultError, compensation, leaseExpiresAt = now } = job;
  return (
    <>
      {hasExpiredLease(job, now) && (
        <Notice tone="bad">
          The lease expired at <Time at={leaseExpiresAt} />, so the job's worker is down or frozen. The next worker of
          this queue will count the attempt as failed. If the job stays like this, the queue has no worker.
        </Notice>
      )}
      {isUploadQueue(job.queue) && (
        <Notice tone="hair">
          <DeletionText job={job} now={now} />
        </Notice>
      )}
      {compensation !== undefined && <CompensationNotice job={job} />}
      {parent && (
        <Notice tone="hair">
          This job is the child <Text>{parent.step}</Text> of the saga{" "}
          <JobLink job={parent}>{`${parent.queue} / ${parent.id}`}</JobLink>.
        </Notice>
      )}
      {resultError !== undefined && (
        <Notice tone="warn">
          The job is done, but its result could not be stored: <Text most={500}>{resultError}</Text>
        </Notice>
      )}
      {job.blockedBy !== undefined && (
        <Notice tone="bad">
          This job cannot run until <JobLink job={{ queue: job.queue, id: job.blockedBy }}>{job.blockedBy}</JobLink>,
          the dead-lettered job of its group, is retried, cancelled or removed.
        </Notice>
      )}
      {undoing && (
        <Notice tone={job.state === "failed" ? "bad" : "hair"}>
          This job is a compensation. It undoes the step <Text>{undoing.step}</Text> of the saga{" "}
          <JobLink job={undoing}>{`${undoing.queue} / ${undoing.id}`}</JobLink>.
          {job.state === "failed" &&
            " The saga's other compensations wait until it is retried and succeeds, or is cancelled."}
        </Notice>
      )}
    </>
  );
}

function CompensationNotice({ job: { state, compensation, notUndone, steps = [] } }: { job: ShownJob }) {
  const blocking = steps.find(({ undo }) => undo?.state === "failed");
  return (
    <Notice tone={compensation === "blocked" || notUndone ? "bad" : "hair"}>
      This saga cannot be retried, because its compensation has begun.{" "}
      {notUndone && (
        <Text>{`A compensation was skipped, so Ayes has not undone ${listed(notUndone.map((name) => `"${name}"`))}. `}</Text>
      )}
      {compensation === "done" && !notUndone && "All compensations have finished. To start over, send a new job."}
      {compensation === "done" && state === "failed" && " This one stays dead-lettered until you cancel or remove it."}
      {compensation === "running" && "The compensations run one at a time, newest first."}
      {blocking?.undo && (
        <>
          The compensation of the step <Text>{blocking.name}</Text> is dead-lettered, and holds up the rest. Fix its
          cause, and retry <JobLink job={blocking.undo}>{`the job in ${blocking.undo.queue}`}</JobLink>.
        </>
      )}
    </Notice>
  );
}

function Notice({ tone, children }: { tone: string; children: ComponentChildren }) {
  return (
    <p class={`notice job-notice ${tone}`}>
      <span>{children}</span>
    </p>
  );
}

function Details({ job }: { job: ShownJob }) {
  const { data, bytes, result, resultBytes, group, priority, txn, traceId, undoing } = job;
  const shownTxn = txn === undefined ? undefined : <Text>{txn}</Text>;
  const facts: Readonly<Record<string, ComponentChildren>> = {
    Attempts: attemptsOf(job),
    "Attempt limit": job.maxAttempts,
    Priority: priority,
    Group: group && <Text>{group}</Text>,
    "Sent by": txn && (may("traces") ? <a href={hrefOf("transactions", txn)}>transaction {shownTxn}</a> : shownTxn),
    Trace: traceId && <Text>{traceId}</Text>,
    "Idempotency key": undoing && <Text>{undoing.key}</Text>,
  };
  return (
    <div class="job-details">
      <Payload title="Progress" value={job.progress} bytes={undefined} />
      <Payload title="Data" value={data} bytes={bytes} />
      <Payload title="Result" value={result} bytes={resultBytes} />
      <Payload title="Result of the step" value={undoing?.result} bytes={undoing?.resultBytes} />
      <div>
        <h2>Details</h2>
        <dl>
          {Object.entries(facts).flatMap(([label, fact]) =>
            fact === undefined ? [] : [<dt key={label}>{label}</dt>, <dd key={`${label} value`}>{fact}</dd>],
          )}
        </dl>
      </div>
    </div>
  );
}

function Payload({ title, value, bytes }: { title: string; value: unknown; bytes: string | undefined }) {
  if (value === undefined && bytes === undefined) return null;
  return (
    <div data-payload={title}>
      <h2>{title}</h2>
      <Lines class="answer">{bytes === undefined ? JSON.stringify(value, undefined, 2) : valueText({ bytes })}</Lines>
    </div>
  );
}
