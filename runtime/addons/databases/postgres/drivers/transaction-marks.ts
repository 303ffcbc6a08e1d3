/**
 * Does the work of `TransactionPin` on the server, for the libraries that hide their connection. A call adds its number to a local setting,
 * which PostgreSQL resets at the end of the transaction, and in a rollback to an earlier savepoint.
 */

import { parameter, q, type Statement } from "../../../../participants/sql-branch/fragment.js";
import type { Ask } from "../../../../participants/sql-branch/key-branch.js";
import { type LibraryName, notOpen } from "../../application-transaction.js";

const MARKS = q`coalesce(current_setting('ayes.calls', true), '')`;
/** There is room for the marks of about 10,000 concurrent calls. Older calls are refused. */
const MARKS_CHARACTERS = 65_536;

/** With `isEager`, the first statements carry the mark. Otherwise only `hold` sets it, which costs a request. */
export function marking(
  ask: (statements: readonly Statement[], keepsRole?: boolean) => ReturnType<Ask>,
  library: LibraryName,
  call: number,
  isEager: boolean,
): { ask: Ask; hold(): Promise<unknown> } {
  const mark = parameter(`<${call.toString(36)}>`);
  const setting = q`select 1 as one where set_config('ayes.calls', right(${MARKS}, ${MARKS_CHARACTERS}) || ${mark}, true) is null`;
  const isMarked = q`strpos(${MARKS}, ${mark}) > 0`;
  const guard = q`select 1 as one where (case when ${isMarked} then '0' else 'The transaction has ended' end)::integer = 1`;
  let state: "new" | "waiting" | "marked" = "new";
  return {
    hold() {
      state = "waiting";
      return ask([setting], true);
    },
    async ask(statements) {
      const before = state;
      if (before === "new" && !isEager) return ask(statements);
      state = "marked";
      // The guard aborts the transaction in which it fails. After a wait, that could well be the transaction of another request.
      if (before === "waiting" && (await ask([q`select 1 as one where ${isMarked}`], true)).length === 0)
        throw notOpen(library);
      return ask([before === "new" ? setting : guard, ...statements]);
    },
  };
}
