/** Lists the jobs that match a query, state by state. */

import { AyesError } from "../../api/errors.js";
import { DEFAULT_ENTRIES, LIMITS } from "../../api/limits.js";
import { checkInteger } from "../../validation/numbers.js";
import { requireObject } from "../../validation/transactions.js";
import type { JobPage, JobReader, JobRecord } from "../job-store.js";
import { JOB_STATES } from "../validation.js";
import { checkFilter, FILTER_FIELDS } from "./filter.js";

type Form = Pick<JobPage, "isSummary" | "withPreview" | "newestFailedFirst">;

export async function listJobs(
  reader: JobReader,
  queue: string,
  query: unknown = {},
  form: Form = {},
): Promise<JobRecord[]> {
  const {
    limit = DEFAULT_ENTRIES,
    offset = 0,
    ...filter
  } = requireObject(query, "the query", [...FILTER_FIELDS, "limit", "offset"]);
  const { state, ...selected } = checkFilter(filter);
  if (state === undefined && offset !== 0) {
    throw new AyesError("invalid", "offset requires the option state, because jobs are listed state by state");
  }
  const count = checkInteger(limit, "limit", 1, LIMITS.pageEntries);
  const page = { ...form, ...selected, offset: checkInteger(offset, "offset", 0, Number.MAX_SAFE_INTEGER) };
  const found = new Map<string, JobRecord>();
  for (const one of state === undefined ? JOB_STATES : [state]) {
    if (found.size === count) break;
    // A job that changes its state between two requests is listed once.
    for (const job of await reader.list(queue, one, { ...page, limit: count - found.size }))
      found.set(identityOf(job), job);
  }
  return [...found.values()];
}

/** A job and its replacement have the same id. */
export function identityOf({ sentAt, id }: JobRecord): string {
  return `${sentAt} ${id}`;
}
