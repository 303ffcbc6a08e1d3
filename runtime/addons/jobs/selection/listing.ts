/** Lists the jobs that match a query, state by state. */

import { AyesError } from "../../../api/errors.js";
import type { JobState } from "../../../api/jobs.js";
import { LIMITS } from "../../../api/limits.js";
import { grouped } from "../../../support/text.js";
import { checkInteger } from "../../../validation/numbers.js";
import { requireObject } from "../../../validation/transactions.js";
import type { JobPage, JobReader, JobRecord } from "../job-store.js";
import { JOB_STATES } from "../validation.js";
import { checkFilter, FILTER_FIELDS } from "./filter.js";

type Form = Pick<JobPage, "isSummary" | "withPreview" | "newestFailedFirst">;

/** Without a limit, it returns all jobs or throws `too-large`. */
export async function listJobs(
  reader: JobReader,
  queue: string,
  query: unknown = {},
  form: Form = {},
): Promise<JobRecord[]> {
  const { limit, offset = 0, ...filter } = requireObject(query, "the query", [...FILTER_FIELDS, "limit", "offset"]);
  const { state, ...selected } = checkFilter(filter);
  if (state === undefined && offset !== 0) {
    throw new AyesError("invalid", "offset requires the option state, because jobs are listed state by state");
  }
  const count = limit === undefined ? undefined : checkInteger(limit, "limit", 1, LIMITS.pageEntries);
  const page = { ...form, ...selected, offset: checkInteger(offset, "offset", 0, Number.MAX_SAFE_INTEGER) };
  const found = new Map<string, JobRecord>();
  for (const one of state === undefined ? JOB_STATES : [state]) {
    if (found.size === count) break;
    const jobs = await (count === undefined
      ? allIn(reader, queue, one, page)
      : reader.list(queue, one, { ...page, limit: count - found.size }));
    // A job that changes its state between two requests is listed once.
    for (const job of jobs) found.set(identityOf(job), job);
    if (found.size > LIMITS.pageEntries) throw tooMany(queue);
  }
  return [...found.values()];
}

async function allIn(
  reader: JobReader,
  queue: string,
  state: JobState,
  page: Omit<JobPage, "limit">,
): Promise<JobRecord[]> {
  const limit = LIMITS.pageEntries + 1;
  const jobs = await reader.list(queue, state, { ...page, limit });
  if (jobs.length < limit / 2 || jobs.length === limit) return jobs;
  // A page omits the jobs that leave their state while it is read, so a page that is not full may still be cut off.
  const beyond = await reader.list(queue, state, {
    ...page,
    offset: page.offset + limit - 1,
    limit: 1,
    isSummary: true,
  });
  if (beyond.length > 0) throw tooMany(queue);
  return jobs;
}

function tooMany(queue: string): AyesError {
  const detail = `more than ${grouped(LIMITS.pageEntries)} jobs of queue ${queue} match the query of list()`;
  return new AyesError("too-large", detail, { next: "pass a limit, and read further pages with state and offset" });
}

/** A job and its replacement have the same id. */
export function identityOf({ sentAt, id }: JobRecord): string {
  return `${sentAt} ${id}`;
}
