/**
 * The plain transaction by which a database decides. XA would have the server refuse all that commits too early, but with a
 * binary log a crash can turn an acknowledged `xa commit ... one phase` into a promise that nobody ends.
 */

import { AyesError } from "../../api/errors.js";
import type { BranchOptions } from "../../api/participants.js";
import { type Connection, ON_PRIMARY } from "./connection.js";
import { limit, unlimit } from "./prepared-transactions.js";

/** It goes with the transaction: by it a commit finds out whether that is still the same one. */
const MARK = "ayes_decides";

/** Texts, names and comments, in which nothing is a statement. What stands in a comment that begins with `!` is run. */
const SILENT =
  /'[^'\\]*(?:\\[\s\S][^'\\]*)*'|"[^"\\]*(?:\\[\s\S][^"\\]*)*"|`[^`]*`|(?:--(?=\s|$)|#)[^\n]*|\/\*M?!\d*|\/\*[\s\S]*?\*\/|\*\//g;
/** How statements begin that commit or end the transaction before they run. */
const ENDS_IT =
  /^\s*(?:alter|analyze(?:\s+\w+)?\s+tables?|begin(?!\s+not)|cache|change|check\s|commit|create(?!(?:\s+or\s+replace)?\s+temporary)|drop(?!\s+temporary)|flush|grant|install|load\s+index|lock|optimize|rename|repair|reset|revoke|rollback(?!(?:\s+work)?\s+to\s)|set\s+password|set\s[\s\S]*\bautocommit|start|stop|truncate|uninstall|xa)\b/i;

/**
 * Begins it, after undoing what the last user of the connection has left open. Without `autocommit`, what a function does after
 * a deadlock, which undoes all, cannot commit by itself.
 */
export function beginPlain(connection: Connection, { isolation, deadlineMs }: BranchOptions): string[] {
  const kept = "@ayes_began = unix_timestamp(), @ayes_autocommit = @@autocommit, autocommit = 0";
  const isolate = isolation ? [`set transaction isolation level ${isolation}`] : [];
  return [
    "rollback",
    `${limit(connection, deadlineMs)}, ${kept}`,
    ...isolate,
    "start transaction",
    `savepoint ${MARK}`,
  ];
}

/** Commits it together with last statements, unless it is another transaction by now. */
export function commitPlain(connection: Connection, last: readonly string[]): string[] {
  return [ON_PRIMARY, `release savepoint ${MARK}`, ...last, "commit", restore(connection)];
}

export function rollBackPlain(connection: Connection): string[] {
  return ["rollback", restore(connection)];
}

/** Refuses a text that would commit the transaction on the way. */
export function requireNoCommit(text: string): void {
  const statements = text.replace(SILENT, (piece) => (/^['"`]/.test(piece) ? "''" : " ")).split(";");
  const ending = statements.find((statement) => ENDS_IT.test(statement));
  if (ending === undefined) return;
  const [verb = ""] = /\w+/.exec(ending) ?? [];
  const detail = `${verb.toUpperCase()} would end the database transaction early, so the statement was not sent`;
  throw new AyesError("invalid", detail, { next: "run it outside the transaction function" });
}

function restore(connection: Connection): string {
  return `${unlimit(connection)}, autocommit = @ayes_autocommit`;
}
