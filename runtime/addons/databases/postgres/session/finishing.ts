/** Commits or rolls back a prepared transaction in a session whose role, timeout or `synchronous_commit` could be in the way. */

import { AyesError } from "../../../../api/errors.js";
import type { Ending } from "../../../../api/participants.js";
import { type NamedBranch, nameOf } from "../../branch-name.js";
import { answered, HAS_STANDBY, millisecondsOf, onPrimary, type Session, SKIPS_STANDBY } from "../connection.js";
import { literalOf } from "../dialect.js";
import { NOT_ALLOWED, stateOf } from "../errors.js";
import { finish, IS_FOREIGN } from "../prepared-transactions.js";

/** We assume that neither the timeout of a library nor an operator cancels a statement sooner. */
const UNCANCELLED_MS = 1000;
/** The server's clock can run a little faster than ours. */
const CLOCK_MARGIN = 0.9;

/** `timeoutMs` is the `statement_timeout`, which applies to the wait of COMMIT PREPARED but not to that of COMMIT. */
type Wait = { hasStandby: boolean; startedAt: number; timeoutMs?: number };

/**
 * Whether the wait for a standby may have been cancelled. PostgreSQL then reports a success, with a warning that most
 * libraries hide and that `client_min_messages` can suppress.
 */
export function mayBeUnreplicated(session: Session<unknown>, { hasStandby, startedAt, timeoutMs }: Wait): boolean {
  const limitMs = Math.min(UNCANCELLED_MS, timeoutMs || UNCANCELLED_MS) * CLOCK_MARGIN;
  return session.hasLeftStandbyBehind === true || (hasStandby && performance.now() - startedAt >= limitMs);
}

/** Resolves with whether the server has acknowledged the end, so that no failover can undo it. The session must have no transaction. */
export async function finishIn(session: Session<unknown>, branch: NamedBranch, ending: Ending): Promise<boolean> {
  try {
    const [found] = (await answered(session.run(stateFor(branch)))).rows;
    if (!found) return false;
    const changes = changesFor(found);
    if (changes.length > 0) {
      // This comes first, because the server may make the changes without ever responding.
      session.restoreWith(restoring(found));
      const adjusting = `select concat(${changes.join(", ")}) as adjusted where pg_backend_pid() = ${Number(found.backend)}`;
      await answered(session.run(adjusting));
    }
    const startedAt = performance.now();
    await answered(session.run(finish(branch, ending)));
    return !mayBeUnreplicated(session, {
      hasStandby: found.standby === "true",
      startedAt,
      timeoutMs: Number(found.timeout),
    });
  } catch (error) {
    throw stateOf(error) === NOT_ALLOWED ? notAllowed(branch, ending) : error;
  }
}

/** Selects the settings of the session, and the owner of the prepared transaction if that is another role. */
function stateFor(branch: NamedBranch): string {
  return onPrimary(`select pg_backend_pid()::text as backend, current_setting('role') as role,
      current_setting('synchronous_commit') as durability, ${millisecondsOf("statement_timeout")}::text as timeout,
      (${HAS_STANDBY})::text as standby, case when ${IS_FOREIGN} then owner::text end as owner, (${SKIPS_STANDBY})::text as skips
    from pg_prepared_xacts where gid = '${nameOf(branch)}'`);
}

/** The expressions that switch to the owner, and that make the commit wait for the standby. */
function changesFor({ owner, standby, skips }: Readonly<Record<string, unknown>>): string[] {
  return [
    ...(typeof owner === "string" ? [`set_config('role', ${literalOf(owner)}, false)`] : []),
    ...(standby === "true" && skips === "true" ? ["set_config('synchronous_commit', 'on', false)"] : []),
  ];
}

/** A pooler in transaction mode can pass this statement to another session. It then ends the adjusted session, which must not be reused. */
function restoring({ backend, role, durability }: Readonly<Record<string, unknown>>): string {
  const [pid, before, level] = [Number(backend), literalOf(String(role)), literalOf(String(durability))];
  return `select case pg_backend_pid() when ${pid}
    then concat(set_config('role', ${before}, false),
      case when current_setting('synchronous_commit') <> ${level} then set_config('synchronous_commit', ${level}, false) end)
    else pg_terminate_backend(${pid})::text end as restored`;
}

/** Recovery shows only the detail, so the detail includes the statement. */
function notAllowed(branch: NamedBranch, ending: Ending): AyesError {
  const detail = `the prepared transaction belongs to a role that this login may not switch to, so it keeps its locks. As that role or as a superuser, run in the same database: ${finish(branch, ending)}`;
  return new AyesError("store-refused", detail);
}
