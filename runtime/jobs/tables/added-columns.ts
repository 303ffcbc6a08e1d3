/**
 * Adds the columns that the job table of an earlier release lacks. Until that has succeeded, jobs are sent and run without them, so a role
 * that may not alter the table, or a long transaction that locks it, strands no job.
 */

import { AyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { warnOnce } from "../../diagnostics/warnings.js";
import type { Coordinator } from "../../participants/coordinator.js";
import type { DecidingAdapter } from "../../participants/database/adapter.js";
import { JOBS_TABLE } from "../../participants/database/jobs/layout.js";
import type { Script } from "../../participants/database/jobs/script.js";
import { noteColumns, type Sql } from "../../participants/database/jobs/sql.js";
import { reasonIn } from "../../participants/error-causes.js";
import type { Member } from "../../participants/member.js";

/** How often a process that works without the columns checks for them, or tries again to add them. */
const RECHECK_MS = 30_000;

export type JobHome = { member: Member; adapter: DecidingAdapter<unknown>; place: string; sql: Sql };

export class AddedColumns {
  readonly #coordinator: Pick<Coordinator, "explain">;
  readonly #log: Log | undefined;
  #mayAlter: boolean;
  #hasWarned = false;
  #checkedAt = 0;

  /** A command or a dashboard does not alter the table. */
  constructor(coordinator: Pick<Coordinator, "explain">, mayAlter: boolean, log: Log | undefined) {
    this.#coordinator = coordinator;
    this.#mayAlter = mayAlter;
    this.#log = log;
  }

  /** Finds out which columns exist, and tries to add the others. */
  async ensure(home: JobHome): Promise<void> {
    this.#checkedAt = performance.now();
    if ((await this.find(home)) || !this.#mayAlter) return;
    const failure = await home.adapter.jobs.addColumns(home.place).catch((error: unknown) => error);
    if (!(await this.find(home))) this.#noteFailure(home, failure);
  }

  async find({ adapter, sql, place }: JobHome): Promise<boolean> {
    const listed = await adapter.keys.ask(sql.onPrimary(sql.listColumns(place)));
    return noteColumns(sql, listed).length === 0;
  }

  /** Repeats `ensure` in the background from time to time. The caller's own request reports a database that is unavailable. */
  refresh(home: JobHome): void {
    if ((home.sql.hasAddedColumns && home.sql.hasMaxAttempts) || performance.now() - this.#checkedAt < RECHECK_MS)
      return;
    this.ensure(home).catch(() => undefined);
  }

  #noteFailure({ member: { name, label }, sql }: JobHome, failure: unknown): void {
    const mayPass = this.#coordinator.explain(name, failure) !== undefined;
    const next = mayPass
      ? `Ayes tries again every ${RECHECK_MS / 1000} seconds`
      : "Have the owner of the table run `ayes migrate --url URL`, or apply the script of `ayes migrate --url URL --print`";
    const says = `Ayes could not add the columns worker and traceparent to the table ${JOBS_TABLE} in ${label}: ${reasonIn(failure)}. Jobs still run, but can be slower, and their workers and traces are not recorded. ${next}`;
    this.#mayAlter = mayPass;
    // Only a send that needs `max_attempts` reports that this column is missing.
    if (sql.hasAddedColumns || (this.#hasWarned && mayPass)) return;
    this.#hasWarned = true;
    if (this.#log) this.#log({ level: "warn", event: "job-columns-missing", says, store: name });
    else warnOnce("AYES_SCHEMA", says);
  }
}

/** Throws unless the table can store these jobs. It checks again first, because a migration may just have added the column. */
export function* requiringColumns(
  { sql, place }: JobHome,
  jobs: readonly { maxAttempts?: number | undefined }[],
): Script<void> {
  if (sql.hasMaxAttempts || jobs.every(({ maxAttempts }) => maxAttempts === undefined)) return;
  if (!noteColumns(sql, yield [sql.listColumns(place)]).includes("max_attempts")) return;
  const detail = `the option maxAttempts of a job needs the column max_attempts, which \`ayes migrate\` adds to the table ${JOBS_TABLE}. Nothing was written`;
  throw new AyesError("invalid", detail, { next: "have the owner of the table run `ayes migrate --url URL`" });
}
