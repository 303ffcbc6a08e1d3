/** Prints a key so that `get` and `del` read it as the same key, at the prompt and in a shell. */

import type { Key, KeyPart } from "../../runtime/api/operations.js";
import { parseJson } from "../../runtime/encoding/text/json.js";
import { tryOr } from "../../runtime/support/thrown-values.js";
import { harmless, type View } from "../terminal/view.js";
import { jsonLine, portableJson } from "./json.js";

export function keyText({ terminal, prefix }: Pick<View, "terminal" | "prefix">, key: Key): string {
  const json = jsonLine(key);
  const isText = typeof key === "string";
  if (!terminal) return isText && !isMisread(key) && !/[\t\n\r\0]/.test(key) ? key : json;
  if (isText && /^[\w./:@-]+$/.test(key) && key !== "//" && !isMisread(key)) return key;
  if (prefix === "") return json;
  // A shell removes double quotes, and expands some characters between them. So it turns ["7"] into the key [7].
  if (!isText) return key.every(isHarmlessPart) ? json : shellQuoted(json);
  if (needsJson(key)) return shellQuoted(json);
  return /[$`!]/.test(key) ? shellQuoted(key) : json;
}

/** Without its quotes, such a string is no JSON, so a command refuses it. */
function isHarmlessPart(part: KeyPart): boolean {
  return typeof part !== "string" || /^(?!true$|false$)[a-z_][\w./:@-]*$/i.test(part);
}

/** Quotes a word of a suggested command if a shell would change it. */
export function shellWord(word: string): string {
  return /^[\w./:,-]+$/.test(word) ? word : shellQuoted(word);
}

function shellQuoted(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * The string key that a word from a shell names. Quotes are a part of the key, unless the word is exactly what `keyText`
 * prints for a key that needs them.
 */
export function textKeyIn(word: string): string {
  const text: unknown = word.startsWith('"') ? tryOr(undefined, () => JSON.parse(word)) : undefined;
  if (typeof text !== "string" || !needsJson(text)) return word;
  // The word may have been printed to a terminal or to a pipe.
  return portableJson(jsonLine(text), {}) === portableJson(word, {}) ? text : word;
}

function needsJson(key: string): boolean {
  return isMisread(key) || /[\t\n]/.test(key) || harmless(key) !== key;
}

/** Whether a shell command would take the bare key for an option, an array key or another string key. */
function isMisread(key: string): boolean {
  const isArray = key.startsWith("[") && tryOr(undefined, () => parseJson(key)) !== undefined;
  return isArray || /^-[-a-z]/i.test(key) || textKeyIn(key) !== key;
}
