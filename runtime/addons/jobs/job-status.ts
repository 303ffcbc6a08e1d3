/** Says what a job is doing, more precisely than its state does. The dashboard and `ayes jobs` use the same words. */

import type { JobInfo } from "../../api/jobs.js";
import type { SagaInfo, StepInfo } from "../../api/sagas.js";

export type Tone = "good" | "warn" | "bad" | "accent" | "faint";

/** `label` and `detail` read as one phrase, such as "lease expired" and "at 08:04:52". */
export type Status = { label: string; detail: string; tone: Tone };

type Described = Pick<
  JobInfo,
  "state" | "attempt" | "dueAt" | "leaseExpiresAt" | "waitingFor" | "compensation" | "notUndone" | "blockedBy"
>;
type TimeText = (at: number) => string;

const COMPENSATION: Readonly<Record<NonNullable<SagaInfo["compensation"]>, string>> = {
  running: "and being compensated",
  blocked: "and a compensation is dead-lettered",
  done: "and compensated",
};

export const STEP_KINDS: Readonly<Record<StepInfo["kind"], string>> = {
  step: "step",
  call: "call",
  sleep: "sleep",
  wait: "wait for",
  child: "child",
};

export function statusOf(job: Described, now: number, timeText: TimeText): Status {
  const { state, leaseExpiresAt, compensation } = job;
  if (job.blockedBy !== undefined) return { label: "blocked", detail: `by job ${job.blockedBy}`, tone: "bad" };
  if (state === "waiting") return waitingStatusOf(job, now, timeText);
  if (state === "running") {
    if (!hasExpiredLease(job, now)) return { label: state, detail: "", tone: "accent" };
    return { label: "lease expired", detail: `at ${timeText(leaseExpiresAt ?? now)}`, tone: "bad" };
  }
  const tone = state === "failed" || compensation === "blocked" ? "bad" : state === "done" ? "good" : "faint";
  if (compensation === "done" && job.notUndone)
    return { label: state, detail: "and a compensation was skipped", tone: "bad" };
  return { label: state, detail: compensation ? COMPENSATION[compensation] : "", tone };
}

export function hasExpiredLease({ state, leaseExpiresAt }: Described, now: number): boolean {
  return state === "running" && leaseExpiresAt !== undefined && leaseExpiresAt <= now;
}

function waitingStatusOf({ attempt, dueAt = 0, waitingFor = [] }: Described, now: number, timeText: TimeText): Status {
  if (dueAt <= now) return { label: "ready", detail: "", tone: "faint" };
  const backoff = waitingFor.find(({ retrying }) => retrying);
  if (backoff)
    return { label: "retrying", detail: `"${backoff.name}" at ${timeText(backoff.until ?? dueAt)}`, tone: "warn" };
  const events = waitingFor.filter(({ kind }) => kind === "wait");
  if (events.length > 0) {
    const waits = events.map(({ name, until }) => `"${name}"${until === undefined ? "" : ` until ${timeText(until)}`}`);
    return { label: "waiting", detail: `for the event ${waits.join(" and ")}`, tone: "accent" };
  }
  const children = waitingFor.filter(({ kind }) => kind === "child");
  if (children.length > 0) {
    const detail = children.length === 1 ? `for the child "${children[0]?.name}"` : `for ${children.length} children`;
    return { label: "waiting", detail, tone: "accent" };
  }
  const wakesAt = Math.min(...waitingFor.map(({ until = dueAt }) => until));
  if (waitingFor.length > 0) return { label: "sleeping", detail: `until ${timeText(wakesAt)}`, tone: "faint" };
  if (attempt === 0) return { label: "delayed", detail: `until ${timeText(dueAt)}`, tone: "faint" };
  return { label: "retrying", detail: `at ${timeText(dueAt)}`, tone: "warn" };
}
