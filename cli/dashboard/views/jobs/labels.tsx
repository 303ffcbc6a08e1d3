/** Times, states and links, as all pages for jobs show them. */

import { type Status, statusOf } from "../../../../runtime/addons/jobs/job-status.js";
import type { RecentJobs } from "../../../../runtime/addons/jobs/queue-status.js";
import { spanText } from "../../../diagram/spans.js";
import { countText } from "../../parts/amounts.js";
import { Text } from "../../parts/text.js";
import { jobHref, type ShownJob } from "./requests.js";

/** `08:04:52` for today, and `3 Jan 2030, 08:04:52` for any other day, in the browser's time zone. */
export function clockText(at: number): string {
  const time = new Date(at);
  if (time.toDateString() === new Date().toDateString()) return time.toLocaleTimeString("en-GB");
  return time.toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "medium" });
}

/** The tooltip has the time in UTC with milliseconds, as logs have it. */
export function Time({ at }: { at: number }) {
  const exact = new Date(at).toJSON() ?? undefined;
  return (
    <time dateTime={exact} title={exact}>
      {clockText(at)}
    </time>
  );
}

export function optionalSpanText(ms: number | undefined): string {
  return ms === undefined ? "–" : spanText(ms);
}

export function throughputText({ donePerMinute }: RecentJobs): string {
  return `${countText(donePerMinute < 10 ? Number(donePerMinute.toFixed(1)) : Math.round(donePerMinute))}/min`;
}

export function firstLine(text: string): string {
  return text.split("\n", 1)[0] ?? "";
}

export function jobStatusOf(job: ShownJob, now: number): Status {
  const status = statusOf(job, now, clockText);
  const isTwice = job.state === "failed" && job.compensation === "blocked";
  return { ...status, label: stateWord(status.label), ...(isTwice && { detail: "and so is a compensation" }) };
}

/** The API calls the state `failed`. On a page, that word would also stand for a single attempt. */
export function stateWord(state: string): string {
  return state === "failed" ? "dead-lettered" : state;
}

export function StatusMark({ status: { label, detail, tone } }: { status: Status }) {
  return (
    <span class="job-status">
      <span class={`mark ${tone}`}>{label}</span> {detail !== "" && <Text>{detail}</Text>}
    </span>
  );
}

export function JobLink({ job, children }: { job: { queue: string; id: string }; children: string }) {
  return (
    <a href={jobHref(job)}>
      <Text most={140}>{children}</Text>
    </a>
  );
}
