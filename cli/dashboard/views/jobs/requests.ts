/** What the pages for jobs read from the HTTP API, and their addresses. */

import { signal } from "@preact/signals";
import type { Activity } from "../../../../runtime/addons/jobs/observability/failures.js";
import type { QueueOverview } from "../../../../runtime/addons/jobs/overview.js";
import type { JobInfo } from "../../../../runtime/api/jobs.js";
import { ask, part, Refusal } from "../../live/ask.js";
import { type Polled, usePolled } from "../../live/polled.js";
import { hrefOf } from "../../parts/route.js";

export const POLL_MS = 2000;
/** How long to wait for a request that may have to read all jobs of a queue. */
export const SCAN_PATIENCE_MS = 60_000;
/** The chart has one point for each minute, and costs a scan of the recent jobs. */
export const ACTIVITY_POLL_MS = 15_000;
/** Each kind of request keeps the server busy for about a tenth of the time at most. */
const REST_FACTOR = 10;

/** Counts the changes that this page has made to queues. */
export const changes = signal(0);

export function noteChange(): void {
  changes.value += 1;
}

/** Polls less often if the answer is expensive, and at once after a change. */
export function useJobPoll<Answer>(read: () => Promise<Answer>, about: string, everyMs = POLL_MS): Polled<Answer> {
  return usePolled(read, `${changes.value} ${about}`, everyMs, REST_FACTOR);
}

export function readActivity(queue: string): Promise<Activity> {
  return ask<Activity>(`v1/activity/${part(queue)}`);
}

/** A job as it comes over HTTP, where binary values are base64. */
export type ShownJob = JobInfo & {
  preview?: string;
  bytes?: string;
  resultBytes?: string;
  undoing?: { resultBytes?: string };
};

/** `now` is the server's time of the read. Leases and due times are judged by it, because the browser's clock may be wrong. */
export type JobListing = { jobs: ShownJob[]; now: number };

export function readJobs(queue: string, query: Record<string, string | undefined>): Promise<JobListing> {
  return ask<JobListing>(
    `v1/jobs/${part(queue)}`,
    query,
    (query.error ?? query.cause ?? query.group) === undefined ? undefined : SCAN_PATIENCE_MS,
  );
}

/** Resolves with an empty listing if there is no such job. */
export async function readJob(queue: string, id: string): Promise<JobListing> {
  try {
    return await readJobs(queue, { id, state: "all" });
  } catch (error) {
    if (isNotFound(error)) return { jobs: [], now: Date.now() };
    throw error;
  }
}

export async function readQueues(query: { job?: string } = {}): Promise<QueueOverview[]> {
  try {
    return (await ask<{ queues: QueueOverview[] }>("v1/queues", query)).queues;
  } catch (error) {
    // The database has no tables for jobs yet.
    if (isNotFound(error)) return [];
    throw error;
  }
}

function isNotFound(error: unknown): boolean {
  return error instanceof Refusal && error.code === "not-found";
}

export function queueHref(queue: string, state?: string): string {
  return hrefOf("jobs", queue, state === undefined ? {} : { state });
}

export function jobHref({ queue, id }: { queue: string; id: string }): string {
  return hrefOf("jobs", queue, { job: id });
}
