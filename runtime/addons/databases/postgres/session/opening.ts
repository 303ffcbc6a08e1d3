/**
 * The settings with which a transaction begins. A query makes them in one statement, but it takes the transaction's snapshot. That must
 * not happen before LOCK TABLE or SET TRANSACTION of the application, so the settings also exist as SET statements.
 */

import type { Isolation } from "../../../../api/participants.js";
import { Lazy } from "../../../../async/lazy.js";
import {
  type Fragment,
  listOf,
  parameter,
  q,
  reusable,
  trusted,
} from "../../../../participants/sql-branch/fragment.js";
import { type Answer, CONNECTION, HAS_STANDBY, millisecondsOf, type Settings, TIMEOUTS } from "../connection.js";
import { IS_SERIALIZABLE, USES_SNAPSHOT } from "../dialect.js";

/** What a session has outside of a transaction. `timeouts` are in the order of `TIMEOUTS`, and 0 is no timeout. */
export type SessionFacts = {
  login: string;
  role: string;
  usesSnapshot: boolean;
  isSerializable: boolean;
  hasStandby: boolean;
  timeouts: readonly number[];
  connection: number;
  backend: unknown;
};

export const SESSION_FACTS = `select current_setting('role') as role, session_user::text as login, (${USES_SNAPSHOT})::text as snapshot, (${HAS_STANDBY})::text as standby,
  (${IS_SERIALIZABLE})::text as serializable,
  concat_ws(' ', ${TIMEOUTS.map(millisecondsOf).join(", ")}) as timeouts, ${CONNECTION} as connection, pg_backend_pid()::text as backend`;

export function factsIn({ rows: [row = {}] }: Answer): SessionFacts {
  return {
    login: String(row.login),
    role: String(row.role),
    usesSnapshot: row.snapshot === "true",
    isSerializable: row.serializable === "true",
    hasStandby: row.standby === "true",
    timeouts: String(row.timeouts).split(" ").map(Number),
    connection: Number(row.connection),
    backend: row.backend,
  };
}

export function isSerializable(isolation: Isolation | undefined, facts: SessionFacts): boolean {
  return isolation === undefined ? facts.isSerializable : isolation === "serializable";
}

/** The facts of the first session that a pool has provided. Its role is the pool's role. */
export class PoolFacts {
  known: SessionFacts | undefined;
  readonly #reading: Lazy<SessionFacts>;

  constructor(run: (text: string) => Promise<Answer>) {
    this.#reading = new Lazy(async () => {
      this.known = factsIn(await run(SESSION_FACTS));
      return this.known;
    });
  }

  get(): Promise<SessionFacts> {
    return this.#reading.get();
  }
}

/** The value of `ayes.txn` after `openingStatements`, until our last statements replace it with the id. */
export const UNNAMED = "unnamed";

const QUERY = /^\s*(?:select|insert|update|delete|merge|with)\b/i;

/** Whether this first statement of a transaction certainly takes the snapshot, so that a query of ours can share its message. */
export function takesSnapshot(text: unknown): boolean {
  return typeof text === "string" && QUERY.test(text);
}

/** An expression that makes the settings, and is never null. In the application's transaction, a shorter timeout of the session stays. */
export function openingExpression(settings: Settings, isOwn: boolean): Fragment {
  const set = Object.entries(settings).map(([name, given]) => {
    const value = parameter(String(given));
    const isShortened = !isOwn && TIMEOUTS.includes(name);
    const chosen = isShortened ? q`least(nullif(${trusted(millisecondsOf(name))}, 0), ${value}::integer)::text` : value;
    return q`set_config('${trusted(name)}', ${chosen}, true)`;
  });
  return q`concat(${listOf(set)})`;
}

/** Selects no row. */
export function openingQuery(settings: Settings, isOwn: boolean): Fragment {
  return reusable(q`select where ${openingExpression(settings, isOwn)} is null`);
}

/** SET adds an entry to `pg_stat_statements` for each value. So the timeouts are rounded, and the transaction's id is left out. */
export function openingStatements(settings: Settings, { timeouts }: SessionFacts): string[] {
  const shortened = TIMEOUTS.flatMap((name, place) => {
    const [ours, theirs] = [rounded(Number(settings[name])), timeouts[place] || Number.POSITIVE_INFINITY];
    return ours < theirs ? [`set local ${name} = ${ours}`] : [];
  });
  return [...shortened, `set local ayes.txn = '${UNNAMED}'`];
}

function rounded(ms: number): number {
  const step = ms < 2000 ? 10 : 100;
  return Math.floor(ms / step) * step || ms;
}
