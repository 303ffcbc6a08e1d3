/** Decides what counts as a difference between a recording and its replay, which may come from different releases. */

import { textOf } from "../tracing/recording-format.js";

/** A release may order the fields differently or reword the `detail` of an error, so this text depends on neither. */
export function comparableText(data: unknown): string {
  return textOf(normalized(data));
}

function normalized(data: unknown): unknown {
  if (typeof data !== "object" || data === null || data instanceof Uint8Array) return data;
  if (Array.isArray(data)) return data.map(normalized);
  const fields = Object.entries("code" in data ? { ...data, detail: undefined } : data);
  fields.sort(([left], [right]) => (left < right ? -1 : 1));
  return Object.fromEntries(fields.map(([name, value]) => [name, normalized(value)]));
}
