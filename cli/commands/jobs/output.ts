/** Queues, jobs and schedules as text. Ids, data and errors come from applications, so their control characters are escaped. */

import type { JobCounts, JobInfo } from "../../../runtime/api/jobs.js";
import type { JobStatus, QueueStatus, ScheduleStatus } from "../../../runtime/jobs/inspection.js";
import { spanText } from "../../diagram/spans.js";
import { readable } from "../../statements/value-text.js";
import { harmlessTable } from "../../terminal/table.js";
import { harmless, paint, type View } from "../../terminal/view.js";

const COUNTS = ["waiting", "ready", "delayed", "retrying", "running", "failed", "done", "cancelled"] as const;
const LABEL_WIDTH = 10;

export function timeText(at: number): string {
  return new Date(at).toISOString();
}

export function queuesText(view: View, queues: readonly QueueStatus[]): string {
  if (queues.length === 0) return "there are no jobs";
  const rows = queues.map(({ queue, waiting, running, failed, oldestMs }) => {
    return [queue, ...[waiting, running, failed].map(String), oldestMs === 0 ? "-" : spanText(oldestMs)];
  });
  return harmlessTable(view, ["queue", "waiting", "running", "failed", "oldest"], rows);
}

/** Scripts rely on the columns of the listing without a state, so only a listing with a state has further columns. */
export function jobsText(
  view: View,
  jobs: readonly (JobStatus & Partial<Pick<JobInfo, "priority" | "finishedAt">>)[],
  selected: string | undefined,
): string {
  if (jobs.length === 0) return selected === undefined ? "this queue has no jobs" : "no jobs match";
  const rows = jobs.map(({ id, state, attempt, sentAt, dueAt, group = "-", error = "", priority, finishedAt }) => {
    const further = selected === undefined ? [] : [String(priority), finishedAt ? timeText(finishedAt) : "-"];
    return [id, state, String(attempt), timeText(dueAt ?? sentAt), group, ...further, error.split("\n", 1)[0] ?? ""];
  });
  const further = selected === undefined ? [] : ["priority", "finished"];
  return harmlessTable(view, ["id", "state", "attempts", "due", "group", ...further, "error"], rows);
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
  const times = { sent: job.sentAt, due: job.dueAt, started: job.startedAt, finished: job.finishedAt };
  const fields: (readonly [label: string, text: string | undefined])[] = [
    ["id", job.id],
    ["queue", job.queue],
    ["state", job.state],
    ["attempts", String(job.attempt)],
    ["priority", String(job.priority)],
    ["group", job.group],
    ...Object.entries(times).map(([label, at]) => [label, at === undefined ? at : timeText(at)] as const),
    ["data", readable(job.data)],
    ["result", job.result === undefined ? undefined : readable(job.result)],
    ...job.errors.map(({ attempt, at, error }) => ["error", `attempt ${attempt}, ${timeText(at)}\n${error}`] as const),
  ];
  const column = (label: string): string => (view.terminal ? label.padEnd(LABEL_WIDTH) : `${label}\t`);
  return fields
    .flatMap(([label, text]) => {
      if (text === undefined) return [];
      return paint(view, "dim", column(label)) + harmless(text).replaceAll("\n", `\n${column("")}`);
    })
    .join("\n");
}
