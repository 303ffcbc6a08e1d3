/** Copies the arguments of a public call, because the caller may change them before Ayes reads them. */

import { isDate, isProxy, isUint8Array } from "node:util/types";
import { NESTING_LIMIT } from "./json-shape.js";

/** For each method, the positions of the arguments that it encodes before it returns, or that must keep their identity. */
export type Uncopied = Readonly<Record<string | symbol, readonly number[]>>;

/** At the top level of an argument, these fields hold live objects of the application, which can look like plain data. */
const LIVE: readonly string[] = ["transaction", "signal"];
/** No call accepts a longer list, and a sparse array can claim billions of elements. */
const MAX_LENGTH = 2 ** 22;

/** Returns a function that copies the arguments of a method. */
export function copying(uncopied: Uncopied = {}): (method: string | symbol, given: unknown[]) => unknown[] {
  return (method, given) => given.map((one, place) => (uncopied[method]?.includes(place) ? one : copyOfArgument(one)));
}

/**
 * Copies arrays, bytes, dates and records down to this depth. An instance with methods stays as it is, because it can have private state.
 * This never throws, so that the call itself refuses a wrong argument in its usual way.
 */
export function copyOfArgument<T>(given: T, depth: number = NESTING_LIMIT): T {
  if (typeof given !== "object" || given === null) return given;
  try {
    return copy(given, depth, new Map()) as T;
  } catch {
    return given;
  }
}

/** `copies` keeps cycles and shared parts as they are. */
function copy(given: unknown, depth: number, copies: Map<object, unknown>): unknown {
  if (typeof given !== "object" || given === null || depth === 0) return given;
  if (copies.has(given)) return copies.get(given);
  if (isUint8Array(given)) return Buffer.isBuffer(given) ? Buffer.from(given) : new Uint8Array(given);
  if (isDate(given)) return new Date(given.getTime());
  if (Array.isArray(given)) return given.length > MAX_LENGTH ? given : copyList(given, depth, copies);
  if (!isRecord(given)) return given;
  const record: Record<string, unknown> = Object.setPrototypeOf({ ...given }, Object.getPrototypeOf(given));
  const names = Object.keys(record).filter((name) => copies.size > 0 || !LIVE.includes(name));
  copies.set(given, record);
  for (const name of names) record[name] = copy(record[name], depth - 1, copies);
  return record;
}

function copyList(given: readonly unknown[], depth: number, copies: Map<object, unknown>): unknown[] {
  const list: unknown[] = [];
  copies.set(given, list);
  for (const element of given) list.push(copy(element, depth - 1, copies));
  return list;
}

/** Whether the enumerable fields are all that an object has: no symbols, no class with methods or getters, and no proxy traps. */
function isRecord(given: object): boolean {
  if (isProxy(given)) return false;
  for (let level = Object.getPrototypeOf(given); level && Object.getPrototypeOf(level);) {
    if (Reflect.ownKeys(level).some((name) => name !== "constructor")) return false;
    level = Object.getPrototypeOf(level);
  }
  return Reflect.ownKeys(given).length === Object.keys(given).length;
}
