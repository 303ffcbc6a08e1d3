/** Texts of values that were read: for a person at the prompt, and for a pipe. */

import type { Value } from "../../runtime/api/operations.js";
import { escapeValue } from "../../runtime/encoding/values.js";
import { harmless } from "../terminal/view.js";

/** A value for a pipe: text without quotes, bytes as they are. */
export function raw(value: Value): string | Uint8Array {
  return typeof value === "string" || value instanceof Uint8Array ? value : JSON.stringify(escapeValue(value));
}

/** A value for a person, who can type it again unless it is bytes. */
export function readable(value: Value): string {
  if (!(value instanceof Uint8Array)) return harmless(JSON.stringify(escapeValue(value)));
  const start = Buffer.from(value.subarray(0, 16)).toString("hex");
  return `<${value.length} bytes: ${start}${value.length > 16 ? "…" : ""}>`;
}
