/** Decides what counts as a difference between a recording and its replay, which may come from different releases. */

import type { Message } from "../../../../actors/message.js";
import { type LogRecord, wayOf } from "../../../../actors/record.js";
import { textOf } from "../tracing/recording-format.js";

/** A release may order the fields differently or reword the `detail` of an error, so this text depends on neither. */
export function comparableText(data: unknown): string {
  return textOf(normalized(data));
}

/** The first two builds of 0.1.0 did not name the variant of two-phase commit in a `prepare`. Its other fields imply the variant. */
export function upgraded(body: Message): Message {
  if (body.kind !== "prepare" || body.way !== undefined) return body;
  if (body.alone !== undefined) return { ...body, way: "alone" };
  return body.settler === undefined ? body : { ...body, way: "counted" };
}

function normalized(data: unknown): unknown {
  if (typeof data !== "object" || data === null || data instanceof Uint8Array) return data;
  if (Array.isArray(data)) return data.map(normalized);
  const fields = Object.entries("code" in data ? { ...data, detail: undefined } : inCommonForm(data as Message));
  fields.sort(([left], [right]) => (left < right ? -1 : 1));
  return Object.fromEntries(fields.map(([name, value]) => [name, normalized(value)]));
}

/** Adds the variant where an earlier release has left it out, and drops the fields that releases up to 0.6.0 did not send. */
function inCommonForm(data: Message | LogRecord): object {
  if (data.kind === "prepared" || data.kind === "concluded") return { ...data, way: wayOf(data) };
  if (data.kind === "prepare" && upgraded(data) === data && !data.way) return { ...data, fingerprint: undefined };
  // Releases up to 0.8.0 give a read the position at which its turn began.
  if (data.kind === "values") return { ...data, position: undefined };
  if (data.kind === "ends") return { ...data, horizon: undefined };
  if (data.kind === "outcome") return { ...data, tentative: undefined };
  if (data.kind === "undecided") return { ...data, obsolete: undefined, forgotten: undefined };
  return data.kind === "prepare" ? upgraded(data) : data;
}
