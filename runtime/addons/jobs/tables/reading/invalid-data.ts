/** The SQL function of older releases accepted any JSON. Data that `send` would refuse must not break a listing, an export or its import. */

import { LIMITS } from "../../../../api/limits.js";
import { lostNumber } from "../../../../encoding/text/json.js";
import { bytesBeyond, findFlaw } from "../../../../support/json-shape.js";
import type { JobRecord } from "../../job-store.js";

const INVALID =
  "the data of this job is not a value that send() accepts, so the export has replaced it with its JSON text";

/** Replaces invalid data with its JSON text, as a string or, if that would be too large, as bytes. */
export function forListing(job: JobRecord): JobRecord {
  const { data } = job;
  if (typeof data !== "string" || isValid(data)) return job;
  const quoted = JSON.stringify(data);
  return { ...job, data: bytesBeyond(quoted, LIMITS.valueBytes) ? new TextEncoder().encode(data) : quoted };
}

/** No handler expects the replaced data, so an unfinished job is dead-lettered. It leaves its group, whose later jobs can only be waiting. */
export function forExport(job: JobRecord): JobRecord {
  const listed = forListing(job);
  if (listed === job || job.state === "done" || job.state === "cancelled") return listed;
  const errors = [...job.errors, { attempt: Math.max(1, job.attempt), at: job.sentAt, error: INVALID }];
  return { ...listed, state: "failed", group: undefined, errors };
}

function isValid(text: string): boolean {
  try {
    const value: unknown = JSON.parse(text);
    if (findFlaw(value, LIMITS.valueBytes) || lostNumber(text)) return false;
    // JavaScript writes a number such as 1e20 in full.
    return !/\de/i.test(text) || !bytesBeyond(JSON.stringify(value), LIMITS.valueBytes);
  } catch {
    return false;
  }
}
