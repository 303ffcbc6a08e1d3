/** Explains errors of MariaDB, MySQL and their drivers: which are due to others, so that a function runs again. */

import type { Why } from "../../../api/errors.js";
import { causesOf, failuresIn } from "../../../participants/error-causes.js";
import { readOnly } from "../../../participants/read-only.js";

/** Numbers of the server's errors, as both servers have them. */
export const SERVER_ERRORS = {
  /** No such branch, or the connection that promised it is still there. */
  unknownXid: 1397,
  /** Not allowed in the state that the branch has. */
  wrongState: 1399,
  /** MySQL says the first, and has the second as a warning. */
  mayNotRecover: [1401, 1227] as readonly number[],
  mayNotCreate: [1044, 1142] as readonly number[],
  noSuchTable: 1146,
  isNull: 1048,
  severalRows: 1242,
  readOnly: 1290,
  noSavepoint: 1305,
  duplicate: 1062,
  diskFull: 1021,
  tableFull: 1114,
  noSuchThread: 1094,
  unknownVariable: 1193,
  /** Another transaction is open on this connection. */
  leftInTransaction: 1400,
} as const;

const CONFLICTS: Readonly<Record<number, string>> = {
  1020: "a row was changed by another transaction",
  1205: "lock wait timed out",
  1213: "deadlock detected",
  1412: "a table definition has changed",
  1467: "deadlock detected while waiting for an auto-increment value",
  1613: "the XA transaction timed out",
  1614: "deadlock detected",
  1969: "a statement ran past the transaction's deadline",
  3024: "a statement ran past the transaction's deadline",
};

const STATEMENT_TIMEOUTS: readonly unknown[] = [1969, 3024];
const timeoutsOfApplication = new WeakSet<object>();

/** A statement that times out before the deadline has met the application's own limit. Its error is thrown as it is, without a retry. */
export function noteBeforeDeadline(error: unknown): void {
  if (STATEMENT_TIMEOUTS.includes(numberOf(error))) timeoutsOfApplication.add(Object(error));
}

/** No connection was free, the server is going down, or the connection was cut, killed or idle for too long. */
const LOST = new Set([1040, 1053, 1152, 1158, 1159, 1160, 1161, 1317, 1927, 2006, 2013, 4031]);
/** The same, as Node and the drivers say it. */
const LOST_CODES = [
  /^(E(CONN\w+|PIPE|TIMEDOUT|HOSTUNREACH|NETUNREACH|NOTFOUND|AI_AGAIN)|PROTOCOL_CONNECTION_LOST|POOL_\w+)$/,
  /^ER_(SOCKET_\w+|CONNECTION_\w+|CMD_\w+|GET_CONNECTION_TIMEOUT|POOL_NO_CONNECTION)$/,
];

/** The server, the session or the storage engine is read-only. The first number is also used for other options. */
const READ_ONLY = new Set([SERVER_ERRORS.readOnly, 1792, 1836, 1874]);

/**
 * Errors that prove that a batch has not reached its COMMIT, or that the COMMIT has rolled back: a missing privilege, table or
 * savepoint, a violated constraint, a value that does not fit, a full table, a lock conflict, and a read-only server.
 */
const REFUSALS = new Set([
  1044,
  1142,
  1143,
  1054,
  1146,
  1305,
  1048,
  1062,
  1242,
  1366,
  1406,
  1114,
  1020,
  1205,
  1213,
  1467,
  ...READ_ONLY,
]);

export function isRefusal(error: unknown): boolean {
  return REFUSALS.has(numberOf(error) ?? 0);
}

export function numberOf(error: unknown): number | undefined {
  const numbers = failuresIn(error).map(({ errno }) => errno);
  return numbers.find((errno): errno is number => typeof errno === "number" && errno > 0);
}

/** A table of the application can be full for other reasons, such as the limit of a MEMORY table. */
function isDiskFull(errno: number, message: string): boolean {
  return errno === SERVER_ERRORS.diskFull || (errno === SERVER_ERRORS.tableFull && message.includes("'ayes_"));
}

export function explain(error: unknown): Why | undefined {
  if (causesOf(error).some((cause) => timeoutsOfApplication.has(cause))) return undefined;
  for (const cause of failuresIn(error)) {
    const [errno, code, message] = [Number(cause.errno), String(cause.code), String(cause.message)];
    const conflict = CONFLICTS[errno];
    if (conflict !== undefined) return { code: "conflict", detail: `${conflict}: ${message}` };
    if (isDiskFull(errno, message)) return { code: "disk-full", detail: message };
    if (READ_ONLY.has(errno) && /read.only/i.test(message)) return readOnly(message);
    // After a deadlock the server refuses everything but a rollback.
    if (errno === SERVER_ERRORS.wrongState && message.includes("ROLLBACK ONLY")) {
      return { code: "conflict", detail: `the database rolled back the transaction after a deadlock: ${message}` };
    }
    if (
      LOST.has(errno) ||
      LOST_CODES.some((codes) => codes.test(code)) ||
      /in closed state|connect ENOENT/.test(message)
    ) {
      return { code: "unavailable", detail: `the connection failed: ${message}` };
    }
  }
  return undefined;
}
