/**
 * Turns thrown values into text. JavaScript can throw anything: objects without a prototype, proxies, symbols, and objects with
 * cycles or with getters that throw. No function here throws. The dashboard loads this file, so it imports nothing from Node.
 */

import { redactUrls } from "./redaction.js";

/** The longest chain of causes, and the most `errors`, fields or array elements that are shown. */
const MAX_CAUSES = 5;
const MAX_ITEMS = 10;
const MAX_FIELD_DEPTH = 2;
const MAX_FIELD_CHARACTERS = 200;
/** The limit for a message that is followed by fields or causes, so that they survive when the whole text is truncated. */
const MAX_MESSAGE_CHARACTERS = 600;
const UNREADABLE = "a thrown value that cannot be read";

/** Properties that are shown in a place of their own. */
const STANDARD = new Set(["name", "message", "stack", "cause", "errors"]);
/** HTTP and database clients attach their requests and settings to errors. These hold credentials, which must not be stored. */
const CONFIDENTIAL =
  /auth|cookie|credential|passw|secret|token|api.?key|header|^(config|options|request|connection.?string)$/i;

/** Reads a property of any value. Returns undefined if a getter or a proxy throws. */
export function propertyOf(value: unknown, name: string): unknown {
  try {
    return (value as Record<string, unknown> | undefined)?.[name];
  } catch {
    return undefined;
  }
}

/** The `code` of an error. Node has no name for an exceeded quota, whose number is 122 on Linux and 69 on macOS. */
export function systemCodeOf(error: unknown): unknown {
  const errno = propertyOf(error, "errno");
  return errno === -122 || errno === -69 ? "EDQUOT" : propertyOf(error, "code");
}

/** Whether the system has refused a write for lack of space or quota. */
export function isDiskFull(error: unknown): boolean {
  const code = systemCodeOf(error);
  return code === "ENOSPC" || code === "EDQUOT";
}

/** Like `instanceof`, but returns false for a proxy that throws when it is asked for its prototype. */
export function isInstance<T>(value: unknown, type: abstract new (...args: never[]) => T): value is T {
  try {
    return value instanceof type;
  } catch {
    return false;
  }
}

/** Returns the message of a thrown value, followed by the messages of its `cause` and its `errors` that add something to it. */
export function messageOf(thrown: unknown): string {
  return summaryOf(thrown, false, new Set());
}

/** Returns what a log or a failed job keeps of a thrown value: its name, message, fields and causes, and then its stack frames. */
export function reportOf(thrown: unknown): string {
  const stack = textIn(thrown, "stack") ?? "";
  const message = textIn(thrown, "message") ?? "";
  // A message can quote another stack, so the frames are searched after it.
  const start = stack.indexOf(message);
  const frames = /\n\s+at .*/s.exec(start < 0 ? stack : stack.slice(start + message.length));
  return summaryOf(thrown, true, new Set()) + (frames?.[0] ?? "");
}

/** The fields of a thrown value that are short texts, numbers or booleans, without those that may hold credentials. */
export function simpleFieldsOf(thrown: unknown): Record<string, string | number | boolean> {
  const names = typeof thrown === "object" ? tryOr([], () => Object.keys(thrown ?? {})) : [];
  const fields = [...new Set(["code", ...names])].flatMap((name) => {
    const value = propertyOf(thrown, name);
    if (STANDARD.has(name) || CONFIDENTIAL.test(name)) return [];
    if (typeof value === "string") return [[name, truncate(redactUrls(value), MAX_FIELD_CHARACTERS)]];
    return typeof value === "boolean" || Number.isFinite(value) ? [[name, value]] : [];
  });
  return Object.fromEntries(fields.slice(0, 2 * MAX_ITEMS));
}

/** Returns the result of `work`, or `fallback` if `work` throws. */
export function tryOr<T, Fallback>(fallback: Fallback, work: () => T): T | Fallback {
  try {
    return work();
  } catch {
    return fallback;
  }
}

/** Cuts a text to at most `limit` UTF-16 code units. The result is well formed: no database stores half of a surrogate pair. */
export function truncate(text: string, limit: number): string {
  const cut = text.length > limit ? text.slice(0, limit).replace(/\p{Surrogate}$/u, "") : text;
  return cut.replace(/\p{Surrogate}/gu, "\ufffd");
}

function summaryOf(thrown: unknown, isDetailed: boolean, seen: Set<unknown>, depth = 0): string {
  if (typeof thrown === "function") return "a function";
  if (typeof thrown !== "object" || thrown === null) return redactUrls(String(thrown));
  seen.add(thrown);
  try {
    const message = textIn(thrown, "message");
    const fields = isDetailed || message === undefined ? fieldsOf(thrown, 0) : "";
    const causes = (depth < MAX_CAUSES ? wrappedIn(thrown) : [])
      .flatMap((cause) => (seen.has(cause) ? [] : summaryOf(cause, isDetailed, seen, depth + 1)))
      .filter((cause) => !message?.includes(cause));
    const rest = (fields && ` ${fields}`) + (causes.length > 0 ? ` (caused by: ${causes.join("; ")})` : "");
    const name = isDetailed || message === undefined ? textIn(thrown, "name") : undefined;
    const head = [name, message].filter(Boolean).join(": ") || ownTextOf(thrown);
    return (
      (rest === "" ? head : shortened(head, MAX_MESSAGE_CHARACTERS) + rest).trim() || "an object without a message"
    );
  } catch {
    return textIn(thrown, "message") ?? UNREADABLE;
  }
}

function wrappedIn(thrown: object): unknown[] {
  const errors = propertyOf(thrown, "errors");
  const all = [propertyOf(thrown, "cause"), ...(Array.isArray(errors) ? errors.slice(0, MAX_ITEMS) : [errors])];
  return all.filter((cause) => cause !== undefined && cause !== null);
}

function textIn(value: unknown, name: string): string | undefined {
  const text = propertyOf(value, name);
  return typeof text === "string" && text !== "" ? redactUrls(text) : undefined;
}

/** Returns what the object's own `toString` says, or an empty string if it has no useful one. */
function ownTextOf(value: object): string {
  try {
    const text = Array.isArray(value) ? "" : redactUrls(String(value));
    return text.startsWith("[object ") ? "" : shortened(text, MAX_MESSAGE_CHARACTERS);
  } catch {
    return "";
  }
}

function fieldsOf(value: object, depth: number): string {
  if (ArrayBuffer.isView(value)) return "";
  const isList = Array.isArray(value);
  const isStandard = (name: string): boolean =>
    depth === 0 && STANDARD.has(name) && (name !== "message" || typeof propertyOf(value, name) === "string");
  const fields = Object.keys(value)
    .filter((name) => !isStandard(name) && !CONFIDENTIAL.test(name))
    .slice(0, 4 * MAX_ITEMS)
    .flatMap((name) => {
      const text = fieldOf(propertyOf(value, name), depth);
      return text === "" ? [] : isList ? text : `${name}: ${text}`;
    })
    .slice(0, MAX_ITEMS);
  if (fields.length === 0) return "";
  return isList ? `[${fields.join(", ")}]` : `{ ${fields.join(", ")} }`;
}

/** Returns an empty string for a field that is left out. Instances of classes, such as sockets and clients, explain nothing. */
function fieldOf(value: unknown, depth: number): string {
  if (value === undefined || typeof value === "function") return "";
  if (typeof value === "string") return JSON.stringify(shortened(redactUrls(value), MAX_FIELD_CHARACTERS));
  if (typeof value !== "object" || value === null) return String(value);
  const prototype: unknown = Object.getPrototypeOf(value);
  const isData = Array.isArray(value) || prototype === null || Object.getPrototypeOf(prototype) === null;
  if (!isData) return fieldOf(textIn(value, "message"), depth);
  return depth < MAX_FIELD_DEPTH ? fieldsOf(value, depth + 1) : "";
}

function shortened(text: string, limit: number): string {
  return text.length > limit ? `${truncate(text, limit)}...` : text;
}
