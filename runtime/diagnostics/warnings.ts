/** Emits process warnings. Node prints them to stderr as they are, and they can quote text from anywhere. */

import type { Log, LogEntry } from "../api/log.js";
import { unicodeEscape } from "../support/text.js";
import { reportOf } from "../support/thrown-values.js";

export type WarningCode =
  | "AYES_JOB"
  | "AYES_AFTER_COMMIT"
  | "AYES_LOG"
  | "AYES_PARTICIPANT"
  | "AYES_CLIENT"
  | "AYES_CONSTRAINT"
  | "AYES_REBUILD"
  | "AYES_SCHEMA"
  | "AYES_TRACING";

/** Control characters other than tab and line feed, and the marks that change the direction of text. */
const TERMINAL_CONTROLS = /(?![\t\n])[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

export function warn(code: WarningCode, message: string): void {
  process.emitWarning(printable(message), { type: "AyesWarning", code });
}

const warned = new Set<string>();

/** Emits each message only once in the life of the process. */
export function warnOnce(code: WarningCode, message: string): void {
  if (!warned.has(message)) warn(code, message);
  warned.add(message);
}

/** Escapes the characters that could move the cursor or change the state of a terminal. */
export function printable(text: string): string {
  return text.replace(TERMINAL_CONTROLS, unicodeEscape);
}

/**
 * Wraps the application's `log` function. Background loops call it, and there an exception or a rejected promise would stop the
 * loop or end the process. The first failure becomes a warning.
 */
export function guardLog(log: Log): Log {
  let hasWarned = false;
  const report = (entry: LogEntry, error: unknown): void => {
    if (!hasWarned) warn("AYES_LOG", `the log function threw while it logged "${entry.says}": ${reportOf(error)}`);
    hasWarned = true;
  };
  return (entry) => {
    try {
      Promise.resolve(log(entry)).catch((error: unknown) => report(entry, error));
    } catch (error) {
      report(entry, error);
    }
  };
}
