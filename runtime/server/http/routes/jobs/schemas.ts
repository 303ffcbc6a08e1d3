/** Schemas of jobs, their steps and their queues. */

import { JOB_STATES } from "../../../../addons/jobs/validation.js";
import * as s from "../../schema.js";
import { Bytes, Json, Queue, Time } from "../schemas.js";

export const JobId = s.text("The id of a job.", "order-7");
/** What names a job in a body. */
export const ADDRESS = { queue: Queue, id: JobId };
export const DATA = { data: Json, bytes: Bytes };
export const RESULT = { result: Json, resultBytes: Bytes };
export const MATCHING: s.Fields = {
  group: { ...s.text("Only the jobs of this group."), minLength: 1 },
  error: { ...s.text("Only the jobs whose latest error contains this text. It is case-sensitive."), minLength: 1 },
  cause: { ...s.text("Only the jobs with this cause, as `/v1/causes/{queue}` reports it."), minLength: 1 },
};

const Worker = s.text("The process that ran the attempt, as host:pid, or http for a worker with tickets.");

export const Undoing = s.object(
  { ...ADDRESS, step: s.text(), key: s.text("The idempotency key that the call was given.") },
  RESULT,
  "The saga and the step that a compensation undoes. A call that has no result may still have acted.",
);

const Step = s.object(
  {
    name: s.text(),
    kind: s.choice(["step", "call", "sleep", "wait", "child"]),
    state: s.choice(["started", "waiting", "done", "failed", "timed-out"]),
    startedAt: Time,
  },
  {
    finishedAt: Time,
    until: s.number("When a sleep ends, a wait times out, or an unfinished call reaches its deadline."),
    key: s.text("The idempotency key of a call."),
    result: s.described(Json, "The value, if it is JSON of at most 1,000 characters."),
    error: s.text(),
    failures: s.integer("The failed attempts of a step that is retried by itself."),
    retryAt: Time,
    pivot: s.choice([true], "Set for a step that has dropped the earlier compensations."),
    child: s.object(ADDRESS),
    undo: s.described(
      s.object({ ...ADDRESS, state: s.choice(["held", "dropped", ...JOB_STATES]) }),
      "The compensation. It is held until it is sent, and dropped if the saga has succeeded.",
    ),
  },
);

const SAGA = {
  steps: s.list(
    s.named("JobStep", Step),
    "In the order of their starts. Only a request with `id` and `state` returns them.",
  ),
  waitingFor: s.list(s.object({ kind: s.choice(["sleep", "wait", "child"]), name: s.text() }, { until: Time })),
  compensation: s.choice(
    ["running", "blocked", "done"],
    "Set once compensation has begun. It is blocked while a compensation is dead-lettered.",
  ),
  notUndone: s.list(s.text(), "The steps whose compensations were cancelled or removed."),
  undoing: Undoing,
  parent: s.object({ ...ADDRESS, step: s.text() }, {}, "The job that has sent this child."),
  isParentUndone: s.choice([true], "Set for a dead-lettered child once its parent's compensation has begun."),
};

const FailedAttempt = s.object(
  { attempt: s.integer(), at: Time, error: s.text() },
  { startedAt: Time, worker: Worker, step: s.text("The step or call that has failed, if it has attempts of its own.") },
);

const SUMMARY = {
  id: JobId,
  state: s.choice([...JOB_STATES, "scheduled"]),
  attempt: s.integer("The number of attempts that have started."),
  sentAt: Time,
};
const DETAILS = {
  dueAt: Time,
  group: s.text(),
  error: s.text("The error of the latest failed attempt."),
  resultError: s.text("Why the value of the handler could not be stored."),
  queue: Queue,
  priority: s.integer(),
  maxAttempts: s.integer("Present if the job was sent with this option."),
  progress: s.described(Json, "The latest value that the handler has passed to job.progress()."),
  preview: s.text("With `view=brief`, the first 200 characters of the data."),
  blockedBy: s.text("The dead-lettered job of its group that this job cannot pass."),
  errors: s.list(FailedAttempt),
  startedAt: Time,
  worker: Worker,
  leaseExpiresAt: s.number("A time in the past means that the worker of a running job is down or frozen."),
  finishedAt: Time,
  txn: s.text("In a cluster, the transaction that sent the job."),
  traceId: s.text("The OpenTelemetry trace in which the job was sent."),
  pattern: s.text("The cron pattern of a schedule."),
  timeZone: s.text("The time zone of a schedule."),
};
export const Job = s.named("Job", s.object(SUMMARY, { ...DETAILS, ...DATA, ...RESULT, ...SAGA }));

export const QUEUE_STATUS = {
  queue: Queue,
  waiting: s.integer(),
  running: s.integer(),
  failed: s.integer(),
  oldestMs: s.number("How long the oldest ready job has been waiting for a worker."),
};
const WAITING = {
  ready: s.integer("Waiting jobs that are due."),
  delayed: s.integer("Waiting jobs that are not due yet, and are not in a backoff."),
  retrying: s.integer("Waiting jobs that are in the backoff of the job or of a step."),
};
export const Counts = s.object({ ...Object.fromEntries(JOB_STATES.map((state) => [state, s.integer()])), ...WAITING });

const recent = s.object(
  { donePerMinute: s.number() },
  {
    waitMs: s.number("The median time from being due to the start of the last attempt."),
    runMs: s.number("The median duration of the last attempt."),
  },
  "The jobs that were completed in the last five minutes. The medians are of the newest 1,000.",
);
const blocked = s.described(
  s.object({ count: s.integer(), groups: s.integer(), oldestMs: s.number(), by: s.text("One of the dead letters.") }),
  "The ready jobs whose group has a dead letter.",
);
export const QueueOverview = s.object(
  { ...QUEUE_STATUS, ...WAITING, expiredLeases: s.integer("Running jobs whose lease has expired."), recent },
  { pausedAt: s.number("Since when the queue is paused."), blocked },
);

export const FollowedFailures = s.list(
  s.object({ ...ADDRESS, step: s.text(), followedBy: s.text(), runsAgain: s.flag() }),
  "With `dryRun`: failed steps after which another step has begun, and whether the retry would repeat them.",
);
