/** The log of a cluster, as plain data: the program that opened it decides where the lines go. */

/** The severity of a log entry. */
export type LogLevel = "debug" | "info" | "warn" | "error";

/**
 * One log entry. `event` is a stable name to filter on, and `says` is the message. Entries never contain secrets or
 * stored values.
 */
export type LogEntry = { level: LogLevel; event: string; says: string; [field: string]: unknown };

/**
 * Receives log entries, for example to pass them to pino or `console`. If it throws, Ayes emits one process warning and
 * continues.
 */
export type Log = (entry: LogEntry) => void;
