/** Values as JSON, on one line, with bytes as base64. */

import type { Value } from "../../runtime/api/operations.js";
import { unicodeEscape } from "../../runtime/support/text.js";

/** JSON leaves these as they are: control characters, line ends, and marks that turn the direction of a text. */
const MEANT_FOR_TERMINALS = /[\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/** One line of JSON. */
export function jsonLine(value: unknown): string {
  return JSON.stringify(value, bytesAsBase64).replace(MEANT_FOR_TERMINALS, unicodeEscape);
}

export function valueFacts(value: Value): object {
  return value instanceof Uint8Array ? { bytes: base64(value) } : { value };
}

// A Buffer has been through its own toJSON when a replacer sees it: look at the holder.
function bytesAsBase64(this: unknown, name: string, value: unknown): unknown {
  const raw = (this as Record<string, unknown>)[name];
  // Bytes inside of a value write themselves.
  return raw instanceof Uint8Array && !Object.hasOwn(raw, "toJSON") ? { bytes: base64(raw) } : value;
}

export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("base64");
}
