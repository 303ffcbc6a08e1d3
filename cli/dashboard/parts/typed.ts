/** Reads keys and values from fields as the prompt reads them. */

import type { Key } from "../../../runtime/api/operations.js";
import { Refusal } from "../live/ask.js";

/** `8` is a number and `{"x":1}` an object; what is not JSON is text. Throws a `Refusal`. */
export function typedValue(text: string): unknown {
  try {
    return JSON.parse(text, (_name, value: unknown, context?: { source?: string }) =>
      requireExact(value, context?.source),
    );
  } catch (error) {
    if (error instanceof Refusal) throw error;
    if (!/^\s*[{[]/.test(text)) return text;
    throw new Refusal("invalid", 'This is not valid JSON: write {"x":1}', "to store text, put quotes around all of it");
  }
}

/** `6.022e23` is meant as an approximation, but a long integer is probably an id. */
function requireExact(value: unknown, source = ""): unknown {
  if (typeof value !== "number" || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
  if (Number.isFinite(value) && (/e/i.test(source) || source === String(value))) return value;
  throw new Refusal(
    "invalid",
    "This number is too large to be kept exactly",
    "to store it as text, put quotes around it",
  );
}

/** A composite key or a quoted string is typed as JSON; a bracket that is none is text. */
export function typedKey(text: string): Key {
  try {
    const parsed: unknown = JSON.parse(text);
    return Array.isArray(parsed) || typeof parsed === "string" ? (parsed as Key) : text;
  } catch {
    return text;
  }
}
