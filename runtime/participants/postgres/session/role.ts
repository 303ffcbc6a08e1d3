/** Runs our statements as the pool's role in a transaction whose session may have another role. See own-statements.ts for the rule. */

import { parameter, q, reusable, type Statement, trusted } from "../../database/fragment.js";
import { ANSWER_MS, type Answer, type Database, inTransaction } from "../connection.js";
import { asOneText, literalOf } from "../dialect.js";
import { NOT_ALLOWED, stateOf } from "../errors.js";

type Run = (statement: Statement) => Promise<readonly object[]>;

/** `ayes.role` holds the application's role while our statements have the session. */
export const IS_BORROWED = "coalesce(current_setting('ayes.role', true), '') <> ''";
/** A statement such as COMMIT PREPARED cannot run in a transaction. */
const IN_TRANSACTION = "25001";
const HAS_ROWS = /^\s*(?:select|with)\b|\breturning\b/i;

/** An expression that switches to the role until `GIVE_BACK` or the end of the transaction. */
export function borrows(role: string): string {
  return `case when current_setting('role') <> ${literalOf(role)}
    then set_config('ayes.role', current_setting('role'), true) || set_config('role', ${literalOf(role)}, true) end`;
}

/** The same as a statement, which selects no row. It must share a message with `GIVE_BACK`, or else the application could use the role. */
export function borrowing(role: string): Statement {
  return reusable(trusted(`select 1 as one where concat(${borrows(role)}) is null`));
}

export const GIVE_BACK: Statement = reusable(
  trusted(`select 1 as one where concat(case when ${IS_BORROWED}
    then set_config('role', current_setting('ayes.role'), true) || set_config('ayes.role', '', true) end) is null`),
);

/** PREPARE TRANSACTION would run deferred triggers as the pool's role, to which the application's policies may not apply. */
export const RUN_DEFERRED = `do $$declare ours text := current_setting('role'); begin if ${IS_BORROWED} then
  perform set_config('role', current_setting('ayes.role'), true); set constraints all immediate; perform set_config('role', ours, true);
end if; end$$`;

/** Runs the statement in `ayes.query` as the role in `ayes.as`, and leaves its rows in `ayes.rows`. */
const RUN_AS_ROLE = `do $$declare theirs text := current_setting('role'); one record; selected json[] := '{}'; begin
  perform set_config('role', current_setting('ayes.as'), true);
  if current_setting('ayes.rows') = 'none' then execute current_setting('ayes.query');
  else for one in execute current_setting('ayes.query') loop selected := array_append(selected, to_json(one)); end loop; end if;
  perform set_config('role', theirs, true), set_config('ayes.rows', array_to_json(selected)::text, true);
end$$`;
const TAKE_ROWS = "select current_setting('ayes.rows') as selected, set_config('ayes.rows', '', true) as cleared";

/** The last call of `askAsRole` in each transaction. Calls take turns, because they share the variables. */
const turns = new WeakMap<object, Promise<unknown>>();

export async function hasOtherRole(run: Run, role: string): Promise<boolean> {
  return (await run(`select 1 as one where current_setting('role') <> ${literalOf(role)}`)).length > 0;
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
  const ask = async (): Promise<Answer["rows"]> => {
    let last: Answer["rows"] = [];
    for (const text of statements.map((statement) => asOneText([statement]))) {
      await run(q`select 1 as one where concat(set_config('ayes.query', ${parameter(text)}, true),
        set_config('ayes.as', ${parameter(role)}, true), set_config('ayes.rows', ${parameter(HAS_ROWS.test(text) ? "" : "none")}, true)) is null`);
      await run(RUN_AS_ROLE);
      const rows: Answer["rows"] = JSON.parse(Reflect.get(Object((await run(TAKE_ROWS))[0]), "selected"));
      if (rows.length > 0) last = rows;
    }
    return last;
  };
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
