/** Values as JSON, on one line, with bytes as base64. */

import type { Value } from "../../runtime/api/operations.js";
import { escapeValue } from "../../runtime/encoding/values.js";
import { unicodeEscape } from "../../runtime/support/text.js";

/** JSON leaves these as they are: control characters, line ends, and marks that turn the direction of a text. */
const MEANT_FOR_TERMINALS = /[\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/** One line of JSON, for the standard output. */
export function jsonLine(value: unknown): string {
  return portableJson(JSON.stringify(value, bytesAsBase64).replace(MEANT_FOR_TERMINALS, unicodeEscape));
}

/** A stored value as one line of JSON, which can be typed again. */
export function valueLine(value: unknown): string {
  return jsonLine(escapeValue(value));
}

/** PowerShell decodes a pipe in the console's code page, so on Windows only a terminal gets characters beyond ASCII. */
export function portableJson(json: string, stream: object = process.stdout): string {
  return process.platform !== "win32" || ("isTTY" in stream && stream.isTTY) ? json : asciiJson(json);
}

/** The same JSON with escapes, which no shell can garble. */
export function asciiJson(json: string): string {
  return json.replace(/[\u0080-\uffff]/g, unicodeEscape);
}

export function valueFacts(value: Value): object {
  return value instanceof Uint8Array ? { bytes: base64(value) } : { value: escapeValue(value) };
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
