/** Planted bugs of uploads: each switches off one guard, and names the cheapest test that must notice it. */

import type { Mutant } from "./mutants.js";

/** The fault, the compiled file below `runtime`, its text, and the replacement. */
type Row = [name: string, file: string, find: string, put: string];

const CALLS = "transactions/uploads";
const ROWS = "addons/jobs/tables/withdrawals";
const HISTORY = `and not $\{HAS_HISTORY}`;
const KEYS = "addons/jobs/keys/transitions";

/** By their test in `test/runtime/addons/uploads`. */
const BY_TEST: Record<string, Row[]> = {
  sqlite: [
    ["keep takes a row that was claimed", ROWS, HISTORY, "and crashes is null"],
    ["keep takes a row that was replaced", ROWS, HISTORY, "and started_at is null"],
    ["one row is enough for keep", ROWS, "rows.length < withdrawal.ids.length", "rows.length < 1"],
    ["keep does not need the file", "addons/uploads/keeping", "if (size === undefined)", "if (false)"],
    ["a synchronous keep does not need the file", CALLS, "keeping?.confirmNow();", ";"],
    ["keep overlooks a deletion in its function", "addons/jobs/job-draft", "touches(one, withdrawal))", "false)"],
    ["keep need not be awaited", "addons/jobs/job-draft", "this.#unchecked === 0", "true"],
    ["delete leaves a file provisional", "addons/uploads/deletions", "delayMs, true", "delayMs, false"],
    ["a write is not renewed", "addons/uploads/provisional", "this.#tick(source)", "undefined"],
  ],
  cluster: [
    ["keep takes a key that was claimed", KEYS, "queued.row.startedAt === undefined &&", ""],
    ["keep takes a key that was replaced", KEYS, "&& !queued.row.isReplacing", ""],
    ["the transaction of another client is accepted", CALLS, "t.jobDraft.sink === this.#jobs", "true"],
  ],
  participants: [["a deletion does not wait for a prepared row", "addons/uploads/sweeper", "if (delay)", "if (false)"]],
  disk: [
    ["a key need not have its id", "addons/uploads/provisional", "!this.key.includes(id)", "false"],
    ["a frozen write reports success", "addons/uploads/provisional", ">= this.#expiresMs / 2", ">= Infinity"],
    ["a failed write stays until it expires", "addons/uploads/provisional", "await this.#abandon();", ""],
    [
      "the second deletion comes no later than the first",
      "addons/uploads/deletions",
      "expiresMs + DAY_MS",
      "expiresMs",
    ],
    ["a key may have two dots", "addons/uploads/storage", ' || segment === ".."', ""],
    ["a key may pass a link", "addons/uploads/disk", "entryAt(folder)?.isSymbolicLink()", "false"],
    ["a file is renamed before its flush", "addons/uploads/disk", "await fileFlushed(partial);", ""],
    ["a partial file stays", "addons/uploads/disk", "await retryHeld(() => unlink(partial)).catch(unlessMissing);", ""],
    [
      "a missing folder counts as deleted",
      "addons/uploads/folder-mark",
      "!isSame(this.#inode, inodeOf(this.#root))",
      "false",
    ],
    [
      "a deletion is dead-lettered",
      "addons/uploads/sweeper",
      "maxAttempts: Number.POSITIVE_INFINITY",
      "maxAttempts: 20",
    ],
    ["any job deletes a file", "addons/uploads/deletions", " && idOf(deletion) === id", ""],
    ["operators can cancel deletions", "addons/jobs/validation", "!isUploadQueue(queue)", "true"],
  ],
  "s3.long": [
    ["multipart uploads stay", "addons/uploads/s3", "if (mayBePartial)", "if (false)"],
    ["a lost response leaves a multipart upload", "addons/uploads/s3", "($metadata.attempts ?? 1) > 1", "false"],
    ["the uploads of longer keys are aborted", "addons/uploads/s3", "Key === key)) {", "(target.Key = Key))) {"],
  ],
  "../../crash/uploads/kills.long": [["keep leaves its rows", ROWS, "and attempt = ", "and attempt > "]],
  "engines.long": [
    ["keep does not lock its rows", ROWS, "sql.forUpdate", "q``"],
    ["keep locks gaps", "addons/jobs/tables/sending/application-sends", "adapter.jobs.dialect.locksGaps", "false"],
  ],
};

export const UPLOAD_MUTANTS: readonly Mutant[] = Object.entries(BY_TEST).flatMap(([test, rows]) =>
  rows.map(([name, file, find, put]) => ({
    name: `uploads: ${name}`,
    test: `test/runtime/addons/uploads/${test}.test.js`,
    patches: [{ file: `runtime/${file}.js`, find, put }],
  })),
);
