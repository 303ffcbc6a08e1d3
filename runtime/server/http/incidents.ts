/**
 * Hides the reason of internal errors from clients: it may name files of this computer or data of others. A client gets an
 * id, under which the log has the reason.
 */

import { channel } from "node:diagnostics_channel";
import { ERRORS, type ErrorCode, LOST_DATA } from "../../api/error-codes.js";
import { AyesError, asAyesError, type Why } from "../../api/errors.js";
import type { Log, LogEntry } from "../../api/log.js";
import { printable } from "../../diagnostics/warnings.js";
import { newId } from "../../encoding/ids.js";
import { propertyOf, reportOf } from "../../support/thrown-values.js";

/** The servers of this process log what is published here. */
const incidents = channel("ayes:incident");

/** Errors about programs, disks and folders, not about the request. */
const INSIDE: ReadonlySet<ErrorCode> = new Set([
  "assertion",
  "storage-failed",
  "corrupt-log",
  "fenced",
  ...LOST_DATA,
  "other-version",
  "not-writable",
  "in-use",
] as const);

/** Makes an error that a client may see of anything thrown. */
export function errorForClient(thrown: unknown): AyesError {
  const error = asAyesError(thrown);
  if (!INSIDE.has(error.code)) return error;
  const { code, detail: _detail, ...about } = error.why;
  const errorId = newId();
  tell(errorId, thrown, error.why);
  return new AyesError(code, ERRORS[code].says, { ...about, errorId });
}

/** Writes incidents to a log until the returned function is called. */
export function logIncidents(log: Log): () => void {
  const hear = (entry: unknown) => log(entry as LogEntry);
  incidents.subscribe(hear);
  return () => void incidents.unsubscribe(hear);
}

function tell(errorId: string, thrown: unknown, { detail, ...why }: Why): void {
  const says = detail ?? ERRORS[why.code].says;
  const stack = propertyOf(thrown, "stack") === undefined ? undefined : reportOf(thrown);
  const entry: LogEntry = { level: "error", event: "inside-error", says, errorId, ...why, ...(stack && { stack }) };
  if (incidents.hasSubscribers) incidents.publish(entry);
  // Without a log the id would lead nowhere.
  else process.emitWarning(printable(`${errorId}: ${stack ?? says}`), "AyesIncident");
}
