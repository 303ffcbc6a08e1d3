/**
 * Reads the rows that the key store has written before 0.2.0. They are converted when they are read, and stored in the current form with
 * the next change of their job. A pass over all keys would not be enough, because an import or a restore can bring such rows at any time.
 */

import type { JobError } from "../../../api/jobs.js";
import { withError } from "../job-errors.js";

/** The length of a lease whose row has no `limitMs`. */
export const OLD_LEASE_MS = 8000;
/** Such a row has no index entry, and its `sentAt` can be this much earlier than the time in its id. */
export const OLD_ID_DELAY_MS = 5000;

type Stored = Partial<Record<"since" | "startedAt" | "failedAt" | "delayedAt", number | undefined>> & {
  attempt: number;
  sentAt: number;
  error?: string;
  errors?: readonly JobError[] | undefined;
};
type Converted = { startedAt?: number; worker?: undefined; errors?: readonly JobError[] };

/** Such a row has only its latest `error`, and only `since` as the time of its claim. Any `worker` is that of another attempt. */
export function convertedFields(row: Stored): Converted {
  const { since, startedAt, error, errors = [], attempt, failedAt, delayedAt, sentAt } = row;
  const converted: Converted =
    since === undefined || since === startedAt ? {} : { startedAt: since, worker: undefined };
  if (error !== undefined && error !== errors.at(-1)?.error)
    converted.errors = withError(errors, { attempt: Math.max(1, attempt), at: failedAt ?? delayedAt ?? sentAt, error });
  return converted;
}
