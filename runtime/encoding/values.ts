/**
 * Values between programs and the core: JSON becomes text, bytes are copied. Bytes inside of JSON stand in it as
 * `{"ayes:bytes":"AAE="}`, in base64: in stores, over HTTP and in exports. `tags.ts` escapes JSON that looks the same.
 */

import { isUint8Array } from "node:util/types";
import type { Value as CoreValue } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import type { Json, Value } from "../api/operations.js";
import { bytesBeyond, type Flaw, findFlaw } from "../support/json-shape.js";
import { inUnits } from "../support/text.js";
import { isInstance } from "../support/thrown-values.js";
import { escaped, mapObjects, revived, type Tag } from "./tags.js";

const BYTES = "ayes:bytes";
const SIGN = `"${BYTES}":"`;
const TAGS: readonly Tag[] = [{ name: BYTES, read: bytesIn }];

/** A value that is checked and encoded already. It passes between the layers of one process, and never reaches an application. */
export class Encoded {
  readonly value: CoreValue;

  constructor(value: CoreValue) {
    this.value = value;
  }
}

/** A server adds this field to the options of a read whose values it only sends on. They may then be returned as `Encoded`. */
export const UNDECODED: unique symbol = Symbol("undecoded");

/** Encodes a value for the core: as JSON text, or as a copy of its bytes. */
export function encodeValue(value: unknown, name = "the value"): CoreValue {
  if (isInstance(value, Encoded)) return value.value;
  if (isUint8Array(value)) {
    if (value.byteLength > LIMITS.valueBytes) throw tooLarge(name, `${value.byteLength} bytes`);
    return new Uint8Array(value);
  }
  let hasBytes = false;
  const flaw = findFlaw(value, LIMITS.valueBytes, () => {
    hasBytes = true;
  });
  if (flaw) throw refusal(flaw, name);
  const plain = hasBytes ? undefined : JSON.stringify(value);
  const text = plain === undefined || plain.includes(SIGN) ? JSON.stringify(escapeValue(value), signed) : plain;
  if (bytesBeyond(text, LIMITS.valueBytes)) throw tooLarge(name, `${Buffer.byteLength(text)} bytes as JSON`);
  return text;
}

/** Decodes a value for its caller. It shares no memory with the core. */
export function decodeValue(value: CoreValue): Value {
  if (typeof value !== "string") return ownBuffer(value);
  const json = JSON.parse(value) as Json;
  return holdsBytes(value) ? reviveValue(json) : json;
}

/** Reads JSON in the stored form, which HTTP, the command line and exports also use. */
export function reviveValue(json: unknown): Value {
  return mapObjects(json, (fields) => revived(fields, TAGS)) as Value;
}

/** Prepares a decoded value, so that `JSON.stringify` writes its stored form. */
export function escapeValue<T>(value: T): T {
  return mapObjects(value, (fields) => escaped(fields, TAGS)) as T;
}

/** Whether the decoded value may be bytes or contain some. */
function holdsBytes(value: CoreValue): boolean {
  return typeof value !== "string" || value.includes(SIGN);
}

/** Returns a copy that shares its memory with nothing else. `Buffer.from` would put a small copy into Node's pool. */
export function ownBuffer(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Returns a deep copy of decoded values, or of plain data that contains them. The application may change what it is handed. */
export function copyOf<T>(data: T): T {
  if (typeof data !== "object" || data === null) return data;
  if (Array.isArray(data)) return data.map(copyOf) as T;
  if (isUint8Array(data)) return (Object.hasOwn(data, "toJSON") ? withJson(ownBuffer(data)) : ownBuffer(data)) as T;
  // The spread defines a field named "__proto__" as an own property, so assigning to it does not change the prototype.
  const copy = { ...data } as Record<string, unknown>;
  for (const name of Object.keys(copy)) if (typeof copy[name] === "object") copy[name] = copyOf(copy[name]);
  return copy as T;
}

// A method, since only `this` has bytes as they were: `JSON.stringify` passes a Buffer as an object.
function signed(this: unknown, name: string, value: unknown): unknown {
  const given = (this as Record<string, unknown>)[name];
  return isUint8Array(given) ? signOf(given) : value;
}

function bytesIn(text: string): { value: Uint8Array } | undefined {
  const bytes = Buffer.from(text, "base64");
  return bytes.toString("base64") === text ? { value: withJson(ownBuffer(bytes)) } : undefined;
}

function withJson(bytes: Uint8Array): Uint8Array {
  // The method is not enumerable, so that the bytes equal any others.
  return Object.defineProperty(bytes, "toJSON", { value: () => signOf(bytes) });
}

function signOf(bytes: Uint8Array): { [BYTES]: string } {
  return { [BYTES]: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("base64") };
}

export function refusal({ path, says, tooLarge: isTooLarge }: Flaw, name: string): AyesError {
  if (isTooLarge) return tooLarge(name, "too many bytes");
  if (path === "" || path.length > 100) return new AyesError("invalid", `${name} ${says}`);
  // A name is either words or a path itself, such as `operations[0].value`.
  const subject = name.includes(" ") ? `field ${path.replace(/^\./, "")} of ${name}` : `${name}${path}`;
  return new AyesError("invalid", `${subject} ${says}`);
}

function tooLarge(name: string, size: string): AyesError {
  const limit = LIMITS.valueBytes;
  return new AyesError("too-large", `${name} has ${size}; the limit is ${limit} bytes (${inUnits(limit)})`);
}
