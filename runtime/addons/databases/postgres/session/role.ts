/** Runs our statements as the pool's role in a transaction whose session may have another role. See own-statements.ts for the rule. */

import { parameter, q, reusable, type Statement, trusted } from "../../../../participants/sql-branch/fragment.js";
import { JOBS_TABLE } from "../../jobs/layout.js";
import { ANSWER_MS, type Answer, type Database, inTransaction } from "../connection.js";
import { asOneText, literalOf } from "../dialect.js";
import { IN_TRANSACTION, NOT_ALLOWED, stateOf } from "../errors.js";

type Run = (statement: Statement) => Promise<readonly object[]>;

/** `ayes.role` holds the application's role while our statements have the session. */
export const IS_BORROWED = "coalesce(current_setting('ayes.role', true), '') <> ''";
const HAS_ROWS = /^\s*(?:select|with)\b|\breturning\b/i;

function differsFrom(role: string): string {
  return `current_setting('role') <> ${literalOf(role)}`;
}

/**
 * The condition for switching in a transaction that the application has begun. That transaction can come from another pool, whose login
 * may not switch to the role, or may send jobs only with the role that it has now. The role "none" means the login itself.
 * With the pool's own login, the privileges need no check. Planning that check takes three times as long as the rest.
 */
export function helpsToSend(role: string, isPoolLogin: boolean): string {
  if (isPoolLogin && role === "none") return differsFrom(role);
  const target = role === "none" ? "session_user" : `to_regrole(quote_ident(${literalOf(role)}))::oid`;
  return `${differsFrom(role)} and ${isPoolLogin ? maySwitchTo(target) : maySendAs(target)}`;
}

/** From PostgreSQL 16 on, a member of a role can lack the right to switch to it. Earlier versions do not know the privilege `set`. */
function maySwitchTo(target: string): string {
  const privilege = "case when current_setting('server_version_num')::integer < 160000 then 'member' else 'set' end";
  return `pg_has_role(session_user, ${target}, ${privilege})`;
}

function maySendAs(target: string): string {
  return `${maySwitchTo(target)} and not exists (select from pg_catalog.pg_class
    where relname = '${JOBS_TABLE}' and has_table_privilege(oid, 'insert') and not has_table_privilege(${target}, oid, 'insert'))`;
}

function switchesTo(name: string): string {
  return `set_config('ayes.role', current_setting('role'), true) || set_config('role', ${name}, true)`;
}

/** An expression that switches to the role until `GIVE_BACK` or the end of the transaction. */
export function borrows(role: string, condition: string = differsFrom(role)): string {
  return `case when ${condition} then ${switchesTo(literalOf(role))} end`;
}

/** The same as a statement, which selects no row. It must share a message with `GIVE_BACK`, or else the application could use the role. */
export function borrowing(role: string, condition?: string): Statement {
  return reusable(trusted(`select where ${borrows(role, condition)} = ''`));
}

export const RESTORES: string =
  "set_config('role', current_setting('ayes.role'), true) || set_config('ayes.role', '', true)";

export const GIVE_BACK: Statement = reusable(
  trusted(`select 1 as one where concat(case when ${IS_BORROWED} then ${RESTORES} end) is null`),
);

/** PREPARE TRANSACTION would run deferred triggers as the pool's role, to which the application's policies may not apply. */
export const RUN_DEFERRED = `do $$declare ours text := current_setting('role'); begin if ${IS_BORROWED} then
  perform set_config('role', current_setting('ayes.role'), true); set constraints all immediate; perform set_config('role', ours, true);
end if; end$$`;

/** The names of the variables that hold a statement, the role to run it as, and its rows. */
type Variables = { query: string; role: string; rows: string };

function variablesOf(slot: number): Variables {
  return { query: `'ayes.query_${slot}'`, role: `'ayes.as_${slot}'`, rows: `'ayes.rows_${slot}'` };
}

function runAsRole({ query, role, rows }: Variables): string {
  return `do $$declare theirs text := current_setting('role'); one record; selected json[] := '{}'; begin
  perform set_config('role', current_setting(${role}), true);
  if current_setting(${rows}) = 'none' then execute current_setting(${query});
  else for one in execute current_setting(${query}) loop selected := array_append(selected, to_json(one)); end loop; end if;
  perform set_config('role', theirs, true), set_config(${rows}, array_to_json(selected)::text, true);
end$$`;
}

/**
 * Several objects can stand for one transaction, so each running call of `askAsRole` has variables of its own. A session never forgets
 * the name of a variable. Therefore the slots are reused, and the calls for one object take turns.
 */
const takenSlots = new Set<number>();
const turns = new WeakMap<object, Promise<unknown>>();

async function withVariables<Result>(work: (variables: Variables) => Promise<Result>): Promise<Result> {
  let slot = 0;
  while (takenSlots.has(slot)) slot += 1;
  takenSlots.add(slot);
  try {
    return await work(variablesOf(slot));
  } finally {
    takenSlots.delete(slot);
  }
}

export async function hasOtherRole(run: Run, role: string, condition: string = differsFrom(role)): Promise<boolean> {
  return (await run(`select 1 as one where ${condition}`)).length > 0;
}

/**
 * For a library that sends one statement at a time. A statement of the application can come between any two of ours, so the role
 * changes only inside a single statement. Resolves with the rows of the last statement that has any.
 */
export function askAsRole(
  transaction: object,
  run: Run,
  role: string,
  statements: readonly Statement[],
): Promise<Answer["rows"]> {
  const askWith = async (names: Variables): Promise<Answer["rows"]> => {
    const takeRows = `select current_setting(${names.rows}) as selected, set_config(${names.rows}, '', true) as cleared`;
    let last: Answer["rows"] = [];
    for (const text of statements.map((statement) => asOneText([statement]))) {
      await run(q`select 1 as one where concat(set_config(${trusted(names.query)}, ${parameter(text)}, true),
        set_config(${trusted(names.role)}, ${parameter(role)}, true),
        set_config(${trusted(names.rows)}, ${parameter(HAS_ROWS.test(text) ? "" : "none")}, true)) is null`);
      await run(runAsRole(names));
      const rows: Answer["rows"] = JSON.parse(Reflect.get(Object((await run(takeRows))[0]), "selected"));
      if (rows.length > 0) last = rows;
    }
    return last;
  };
  const ask = (): Promise<Answer["rows"]> => withVariables(askWith);
  const asking = (turns.get(transaction) ?? Promise.resolve()).then(ask, ask);
  turns.set(transaction, asking);
  return asking;
}

/**
 * Handles the failure of a statement outside of a transaction. SET ROLE stays with a connection of the pool, so a statement that lacked a
 * privilege is repeated in a transaction of our own, which has the pool's role.
 */
export async function retryAsRole(database: Database<unknown>, statement: Statement, error: unknown): Promise<Answer> {
  if (stateOf(error) !== NOT_ALLOWED || !database.facts.known) throw error;
  try {
    return await inTransaction(database, "retry", ANSWER_MS, (session) => session.commit([statement]));
  } catch (second) {
    throw stateOf(second) === IN_TRANSACTION ? error : second;
  }
}
