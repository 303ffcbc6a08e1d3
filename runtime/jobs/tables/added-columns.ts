/**
 * Adds the columns that the job table of an earlier release lacks. Until that has succeeded, jobs are sent and run without them, so a role
 * that may not alter the table, or a long transaction that locks it, strands no job.
 */

import type { Log } from "../../api/log.js";
import { warnOnce } from "../../diagnostics/warnings.js";
import type { Coordinator } from "../../participants/coordinator.js";
import type { DecidingAdapter } from "../../participants/database/adapter.js";
import { ADDED_COLUMNS, JOBS_TABLE, missingColumns } from "../../participants/database/jobs/layout.js";
import type { Sql } from "../../participants/database/jobs/sql.js";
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

  /** Sets `hasAddedColumns`, and tries to make it true. */
  async ensure(home: JobHome): Promise<void> {
    this.#checkedAt = performance.now();
    if ((await this.find(home)) || !this.#mayAlter) return;
    const failure = await home.adapter.jobs.addColumns(home.place).catch((error: unknown) => error);
    if (!(await this.find(home))) this.#noteFailure(home.member, failure);
  }

  async find({ adapter, sql, place }: JobHome): Promise<boolean> {
    const listed = await adapter.keys.ask(sql.onPrimary(sql.listColumns(place)));
    sql.hasAddedColumns ||= missingColumns(listed).length === 0;
    return sql.hasAddedColumns;
  }

  /** Repeats `ensure` in the background from time to time. The caller's own request reports a database that is unavailable. */
  refresh(home: JobHome): void {
    if (home.sql.hasAddedColumns || performance.now() - this.#checkedAt < RECHECK_MS) return;
    this.ensure(home).catch(() => undefined);
  }

  #noteFailure({ name, label }: Member, failure: unknown): void {
    const mayPass = this.#coordinator.explain(name, failure) !== undefined;
    const next = mayPass
      ? `Ayes tries again every ${RECHECK_MS / 1000} seconds`
      : "Have the owner of the table run `ayes migrate --url URL`, or apply the script of `ayes migrate --url URL --print`";
    const says = `Ayes could not add the columns ${ADDED_COLUMNS.join(" and ")} to the table ${JOBS_TABLE} in ${label}: ${reasonIn(failure)}. Jobs still run, but can be slower, and their workers and traces are not recorded. ${next}`;
    this.#mayAlter = mayPass;
    if (this.#hasWarned && mayPass) return;
    this.#hasWarned = true;
    if (this.#log) this.#log({ level: "warn", event: "job-columns-missing", says, store: name });
    else warnOnce("AYES_SCHEMA", says);
  }
}
