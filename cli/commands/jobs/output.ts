/** Queues, jobs and schedules as text. Ids, data and errors come from applications, so their control characters are escaped. */

import type { JobStatus, ScheduleStatus } from "../../../runtime/addons/jobs/inspection.js";
import { STEP_KINDS, statusOf } from "../../../runtime/addons/jobs/job-status.js";
import type { QueueStats } from "../../../runtime/addons/jobs/job-store.js";
import type { JobCounts, JobError, JobInfo } from "../../../runtime/api/jobs.js";
import type { StepInfo, Undoing } from "../../../runtime/api/sagas.js";
import { spanText } from "../../diagram/spans.js";
import { readable } from "../../statements/value-text.js";
import { harmlessTable } from "../../terminal/table.js";
import { harmless, paint, type View } from "../../terminal/view.js";

const COUNTS = ["waiting", "ready", "delayed", "retrying", "running", "failed", "done", "cancelled"] as const;
const LABEL_WIDTH = 10;

export function timeText(at: number): string {
  return new Date(at).toISOString();
}

/** Scripts read the last column up to the end of the line, so only a terminal gets the kinds of waiting jobs. */
export function queuesText(view: View, queues: readonly QueueStats[]): string {
  if (queues.length === 0) return "there are no jobs";
  const rows = queues.map(({ queue, waiting, running, failed, oldestMs, ready, delayed, retrying }) => {
    const oldest = oldestMs === 0 ? "-" : spanText(oldestMs);
    return [queue, waiting, running, failed, oldest, ...(view.terminal ? [ready, delayed, retrying] : [])].map(String);
  });
  const kinds = view.terminal ? ["ready", "delayed", "retrying"] : [];
  return harmlessTable(view, ["queue", "waiting", "running", "failed", "oldest", ...kinds], rows);
}

type ListedJob = JobStatus & Partial<Pick<JobInfo, "priority" | "finishedAt">>;

/** Scripts rely on the columns of a piped listing without a state, so that listing has no further columns. */
export function jobsText(view: View, jobs: readonly ListedJob[], selected: string | undefined): string {
  if (jobs.length === 0) return selected === undefined ? "this queue has no jobs" : "no jobs match";
  const hasStatus = view.terminal || selected !== undefined;
  const rows = jobs.map((job) => {
    const { id, state, attempt, sentAt, dueAt, group = "-", error = "", priority, finishedAt } = job;
    const further = selected === undefined ? [] : [String(priority), finishedAt ? timeText(finishedAt) : "-"];
    const texts = [...(hasStatus ? [statusText(job) ?? "-"] : []), error.split("\n", 1)[0] ?? ""];
    const due = view.terminal && waitsWithoutLimit(job) ? "-" : timeText(dueAt ?? sentAt);
    return [id, state, String(attempt), due, group, ...further, ...texts];
  });
  const further = selected === undefined ? [] : ["priority", "finished"];
  const header = ["id", "state", "attempts", "due", "group", ...further, ...(hasStatus ? ["status"] : []), "error"];
  return harmlessTable(view, header, rows);
}

/** Such a saga is due only for its next replay, which means nothing to a person. */
function waitsWithoutLimit({ dueAt = 0, waitingFor }: JobStatus): boolean {
  return dueAt > Date.now() && waitingFor !== undefined && waitingFor.every(({ until }) => until === undefined);
}

/** Undefined if the state says it all. */
function statusText({ state, pattern, timeZone, ...job }: JobStatus): string | undefined {
  if (state === "scheduled") return `${pattern}, ${timeZone}, next at ${timeText(job.dueAt ?? job.sentAt)}`;
  const { label, detail } = statusOf({ ...job, state }, Date.now(), timeText);
  const text = `${label} ${detail}`.trim();
  return text === state ? undefined : text;
}

function stepText(step: StepInfo): string {
  const { kind, name, state, startedAt, finishedAt, until, key, result, error, undo, child, retryAt } = step;
  const deadline = until === undefined ? "" : ` until ${timeText(until)}`;
  const end = finishedAt === undefined ? deadline : ` after ${spanText(Math.max(0, finishedAt - startedAt))}`;
  const details = {
    key,
    result: result === undefined ? undefined : readable(result),
    job: child && `${child.id} in queue ${child.queue}`,
    retry: retryAt === undefined ? undefined : timeText(retryAt),
    undo: undo && `${undo.state}, job ${undo.id} in queue ${undo.queue}`,
    error,
  };
  return [`${STEP_KINDS[kind]} ${name}: ${state}${end}, started ${timeText(startedAt)}`, ...linesOf(details)].join(
    "\n",
  );
}

function undoingText({ queue, id, step, key, result }: Undoing): string {
  const details = { key, result: result === undefined ? undefined : readable(result) };
  return [`step ${step} of job ${id} in queue ${queue}`, ...linesOf(details)].join("\n");
}

function linesOf(details: Readonly<Record<string, string | undefined>>): string[] {
  return Object.entries(details).flatMap(([label, text]) => (text === undefined ? [] : `  ${label}: ${text}`));
}

function errorText({ attempt, at, worker, error }: JobError): string {
  return `attempt ${attempt}, ${timeText(at)}${worker === undefined ? "" : `, worker ${worker}`}\n${error}`;
}

export function countsText(view: View, counts: JobCounts): string {
  return harmlessTable(view, COUNTS, [COUNTS.map((name) => String(counts[name]))]);
}

export function schedulesText(view: View, schedules: readonly ScheduleStatus[]): string {
  if (schedules.length === 0) return "there are no schedules";
  const rows = schedules.map(({ queue, name = "-", pattern, timeZone, dueAt }) => {
    return [queue, name, pattern, timeZone, timeText(dueAt)];
  });
  return harmlessTable(view, ["queue", "name", "pattern", "zone", "next"], rows);
}

/** One field on each line. The further lines of an error are indented, so that they cannot pass for fields. */
export function jobText(view: View, job: JobInfo): string {
  const due = view.terminal && waitsWithoutLimit(job) ? undefined : job.dueAt;
  const times = { sent: job.sentAt, due, started: job.startedAt, finished: job.finishedAt };
  const fields: (readonly [label: string, text: string | undefined])[] = [
    ["id", job.id],
    ["queue", job.queue],
    ["state", job.state],
    ["status", statusText(job)],
    ["attempts", String(job.attempt)],
    ["priority", String(job.priority)],
    ["group", job.group],
    ...Object.entries(times).map(([label, at]) => [label, at === undefined ? at : timeText(at)] as const),
    ["worker", job.worker],
    ["txn", job.txn],
    ["trace", job.traceId],
    ["undoes", job.undoing && undoingText(job.undoing)],
    ["parent", job.parent && `job ${job.parent.id} of queue ${job.parent.queue}`],
    ["progress", job.progress === undefined ? undefined : readable(job.progress)],
    ["data", readable(job.data)],
    ["result", job.result === undefined ? job.resultError && `not stored: ${job.resultError}` : readable(job.result)],
    ...(job.steps ?? []).map((step) => ["step", stepText(step)] as const),
    ...job.errors.map((error) => ["error", errorText(error)] as const),
  ];
  const column = (label: string): string => (view.terminal ? label.padEnd(LABEL_WIDTH) : `${label}\t`);
  return fields
    .flatMap(([label, text]) => {
      if (text === undefined) return [];
      return paint(view, "dim", column(label)) + harmless(text).replaceAll("\n", `\n${column("")}`);
    })
    .join("\n");
}
