/** The stored texts of jobs that both the runtime and the dashboard recognize. */

/** The reason of `job.cancel()` is stored as the error of the last attempt, after these words. */
export const CANCELLED_BY_HANDLER = "cancelled by its handler: ";
