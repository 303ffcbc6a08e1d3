/** The rules for the queues of `app.uploads()`, which the server and the dashboard share. */

/** How these queues begin. */
export const UPLOAD_QUEUES = "ayes-uploads.";

export function isUploadQueue(queue: string): boolean {
  return queue.startsWith(UPLOAD_QUEUES);
}

/** The expiry of a provisional file must stay until it is due, because `keep` needs that job. */
export function isWithdrawable(
  job: { state: string; dueAt?: number | undefined },
  data: unknown,
  now: number,
): boolean {
  return job.state === "waiting" && (Object(data).reason === "requested" || (job.dueAt ?? 0) <= now);
}

/** The first part of the hidden keys that list the databases in which a queue of deletions has run. */
export const FINGERPRINTS = "fingerprints";
