/** Classifies the errors of PostgreSQL, however a library wraps them: which are retried, and which prove that nothing has committed. */

import { because, type Why } from "../../../api/errors.js";
import { causesOf, failuresIn } from "../../../participants/error-causes.js";
import { readOnly, STANDBY } from "../../../participants/read-only.js";
import type { Gate } from "../../../participants/sql-branch/statement-gate.js";
import { isInstance, propertyOf, messageOf as textOf } from "../../../support/thrown-values.js";
import type { Answer } from "./connection.js";

/** A statement took too long. */
const TOO_LONG = "57014";
const LIMIT =
  "The deadlineMs of a transaction is also the timeout of its statements, unless statement_timeout is shorter";

/** By SQLSTATE, or by how it begins. */
const DUE_TO_OTHERS: readonly [state: string, code: Why["code"]][] = [
  ["40001", "conflict"], // serialization failure
  ["40P01", "conflict"], // deadlock
  ["55P03", "conflict"], // a lock was not free in time
  [TOO_LONG, "abandoned"],
  ["53100", "disk-full"],
  ["53", "overloaded"], // no connection or promise is left
  ["08", "unavailable"], // the connection is lost
  ["57P", "unavailable"], // the server stops or starts
  ["25P03", "unavailable"], // idle for too long
  ["25P04", "unavailable"],
];
/** What a server or a pooler says as it ends the connection, when no row above fits: a broken disk, a lost server. */
const ENDS = /^(?:58|XX)/;
/** Codes of Node, of drivers and of Prisma for a connection that is lost, or was not to be had. */
const LOST =
  /^(?:ECONN\w+|EPIPE|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|ENOTFOUND|EAI_AGAIN|CONNECT(?:ION)?_\w+|P1001|P1002|P1008|P1017|P2024|P2028|DatabaseNotReachable|ConnectionClosed|SocketTimeout)$/;
const LOST_MESSAGE =
  /\b(?:connect ENOENT|connection terminated|connection ended|timeout exceeded when trying to connect|not queryable|acquiring a connection|query runner (?:was )?already released)\b/i;
const DEPENDENCIES = /^Reason code: Canceled on|read\/write dependencies/;
const STATE = /^[0-9A-Z]{5}$/;
/** Classes of PostgreSQL's own states: Prisma leaves out the severity, and has codes such as P1001, and Node has EPERM. */
const OWN_STATE = /^(?:\d\d|F0|HV|P0|XX)[0-9A-Z]{3}$/;

/** How the names of our prepared statements begin. */
export const STATEMENT_PREFIX = "ayes_statement_";
const NO_STATEMENT = "26000";
/** Is sent in place of a SET TRANSACTION that a query of ours has made impossible. The cast fails, and the transaction is retried. */
export const TOO_LATE = "select 'ayes retries for SET TRANSACTION'::integer";

export const READ_ONLY = "25006";
export const NOT_ALLOWED = "42501";
/** Only a statement can fail like this: the transaction is read-only, or a privilege, a table or a function is missing. */
const NEVER_OF_COMMITS = [READ_ONLY, NOT_ALLOWED, "42P01", "42883"];
export const FAILED_BEFORE = "25P02";
/** The statement cannot run in a transaction, or not at this point of a transaction. */
export const IN_TRANSACTION = "25001";
const ENDED_BEFORE = "2D000";
const AFTER_FAILURE = "To continue after an error, run the statement inside a savepoint";
const ENDED =
  "the transaction function ended the transaction with its own COMMIT or ROLLBACK, so its earlier statements may have been committed. Remove that COMMIT or ROLLBACK. RESET ALL causes this error too";

/** Explains an error that is due to others. */
export function explain(error: unknown): Why | undefined {
  const state = stateOf(error);
  if (state === READ_ONLY)
    return messageOf(error).includes("pg_current_xact_id()") ? STANDBY : readOnly(messageOf(error));
  if (state !== undefined) return explainState(error, state);
  // What `fetch` says of its own connections is not about the database.
  if (isInstance(error, TypeError)) return undefined;
  const all = failuresIn(error);
  if (all.some(({ code }) => code === "P2034")) return { code: "conflict", detail: messageOf(error) };
  const isLost = all.some(({ code, kind, message }) => {
    return LOST.test(String(code)) || LOST.test(String(kind)) || LOST_MESSAGE.test(String(message));
  });
  return isLost ? { code: "unavailable", detail: messageOf(error) } : undefined;
}

function explainState(error: unknown, state: string): Why | undefined {
  const message = messageOf(error);
  // A function has deallocated our statement. The retry prepares it again.
  if (state === NO_STATEMENT && message.includes(STATEMENT_PREFIX)) return { code: "conflict", detail: message };
  if (message.includes("ayes retries for SET TRANSACTION"))
    return { code: "conflict", detail: "the first SET TRANSACTION with this library needs a second attempt" };
  if (isNotSerializable(error)) return { code: "conflict", detail: message, ...because("not-serializable") };
  const [, known] = DUE_TO_OTHERS.find(([begin]) => state.startsWith(begin)) ?? [];
  const code = known ?? (ENDS.test(state) && severityOf(error) !== "ERROR" ? "unavailable" : undefined);
  if (state !== TOO_LONG) return code && { code, detail: message };
  return code && { code, detail: `${message}. ${LIMIT}`, ...because("statement-timeout") };
}

/** A concurrent update has the same SQLSTATE. PostgreSQL translates the message but not the detail, which some libraries drop. */
function isNotSerializable(error: unknown): boolean {
  const texts = causesOf(error).flatMap((cause) => [propertyOf(cause, "detail"), textOf(cause)]);
  return stateOf(error) === "40001" && texts.some((text) => typeof text === "string" && DEPENDENCIES.test(text));
}

/** The SQLSTATE of an error; undefined when the server has not said one. */
export function stateOf(error: unknown): string | undefined {
  const codes = failuresIn(error).flatMap(({ originalCode, code, severity }) => {
    const form = severity === undefined ? OWN_STATE : STATE;
    return [originalCode, code].filter((one): one is string => typeof one === "string" && form.test(one));
  });
  return codes[0];
}

function severityOf(error: unknown): unknown {
  return failuresIn(error).find(({ severity }) => severity !== undefined)?.severity;
}

/**
 * Rejects when the transaction of this answer cannot commit, also where PostgreSQL does not refuse the statement: after a
 * failed one it undoes everything, and says so only in the tag.
 */
export async function requireIntact(
  answering: Promise<Answer>,
  { gate }: { readonly gate: Pick<Gate, "failure"> },
): Promise<Answer> {
  let answer: Answer;
  try {
    answer = await answering;
  } catch (error) {
    throw stateOf(error) === FAILED_BEFORE ? afterFailure(gate) : error;
  }
  if (answer.command === "ROLLBACK") throw afterFailure(gate);
  if (answer.rows[0]?.ours === "false") throw Object.assign(refusal(ENDED_BEFORE, ENDED), because("ended-early"));
  return answer;
}

function afterFailure({ failure }: Pick<Gate, "failure">): Error {
  const cause = failure === undefined ? "" : ` (${messageOf(failure)})`;
  return refusal(
    FAILED_BEFORE,
    `PostgreSQL rolled back the transaction because an earlier statement failed${cause}. ${AFTER_FAILURE}`,
  );
}

export function refusal(code: string, message: string): Error {
  return Object.assign(new Error(message), { code, severity: "ERROR" });
}

/**
 * Whether the server itself has certainly refused a statement: it says ERROR, and the session goes on. For a COMMIT that is a
 * proof, since PostgreSQL panics when a commit fails that is in its log. All else proves nothing: FATAL and PANIC, what a pooler
 * says for a server that it has lost, errors of Node, a severity in another language, or one that a library has left out.
 */
export function isRefusal(error: unknown): boolean {
  const state = stateOf(error) ?? "";
  if (error instanceof Unproved) return false;
  return NEVER_OF_COMMITS.includes(state) || (severityOf(error) === "ERROR" && !/^(?:08|57P|58|XX|$)/.test(state));
}

/** An error of a library after its COMMIT was sent: it may be that of code which runs afterwards. */
export class Unproved extends Error {
  constructor(cause: unknown) {
    super(messageOf(cause), { cause });
  }
}

/** What the server has said, without the statement that libraries put before it. */
export function messageOf(error: unknown): string {
  const messages = failuresIn(error).map(({ originalMessage, message }) => originalMessage ?? message);
  return String(messages.findLast((message) => typeof message === "string" && message !== "") ?? textOf(error));
}

/** Has an error say what the server has said, where a library says something else in its place. */
export async function plainly<Answer>(work: () => Promise<Answer>): Promise<Answer> {
  try {
    return await work();
  } catch (error) {
    const message = messageOf(error);
    throw error instanceof Error && error.message !== message ? new Error(message, { cause: error }) : error;
  }
}
