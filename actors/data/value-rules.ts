/** Demands on a single write, made by a validator or a constraint. */

import type { World } from "../protocol.js";
import type { Key, Value, Write } from "../transaction.js";

export const VALUE_TYPES = ["string", "number", "boolean", "object", "array", "null", "bytes"] as const;
/** The type of a value: one of the JSON types, or `bytes`. */
export type ValueType = (typeof VALUE_TYPES)[number];

/** The limit of each kind of demand. */
export type Limits = {
  /** The value is a number, and not less than this. */
  min: number;
  /** The value is a number, and not more than this. */
  max: number;
  type: ValueType;
  /** Keys may be made, never changed or deleted. */
  createOnly: true;
  /** Only keys that exist may be written. */
  mustExist: true;
  /** At most so many bytes: as JSON text in UTF-8, or as they are. */
  maxBytes: number;
  /** The value fits a JSON Schema. This is its text. */
  shape: string;
};

export type Kind = keyof Limits;
export type Demand = { [K in Kind]: { kind: K; limit: Limits[K] } }[Kind];
type ValueKind = Exclude<Kind, "createOnly" | "mustExist">;

export type Sight = Pick<World, "read" | "misfit">;

/** Characters of a value in a message. */
const SHOWN = 60;

/** Why a write breaks a demand, and what the key would become. A demand on values lets keys be deleted. */
export function flawOf({ key, value }: Write, demand: Demand, sight: Sight): string | undefined {
  switch (demand.kind) {
    case "createOnly":
      return sight.read(key) === undefined ? undefined : `${becoming(value)}, but the key already exists`;
    case "mustExist":
      return sight.read(key) === undefined ? `${becoming(value)}, but the key does not exist` : undefined;
    default: {
      const check = VALUE_FLAWS[demand.kind] as ValueFlaw<Kind>;
      const violation = value === undefined ? undefined : check(value, demand.limit, sight, key);
      return violation === undefined ? undefined : becoming(value) + violation;
    }
  }
}

type ValueFlaw<K extends Kind> = (value: Value, limit: Limits[K], sight: Sight, key: Key) => string | undefined;

/** Flaws of a value, in words that stand behind the value in a message. */
const VALUE_FLAWS: { [K in ValueKind]: ValueFlaw<K> } = {
  min: (value, least) => flawOfNumber(value, (number) => number >= least),
  max: (value, most) => flawOfNumber(value, (number) => number <= most),
  type: (value, type) => (typeOf(value) === type ? undefined : ofType(value)),
  maxBytes: (value, most) => {
    const bytes = byteLength(value);
    return bytes > most ? `, which is ${bytes} ${bytes === 1 ? "byte" : "bytes"} long` : undefined;
  },
  shape: (value, schema, sight, key) => {
    const stored = (): Value | undefined => sight.read(key)?.value;
    const misfit = typeof value === "string" ? sight.misfit(schema, value, stored) : "the value is not JSON";
    return misfit === undefined ? undefined : `: ${misfit}`;
  },
};

function flawOfNumber(value: Value, fits: (number: number) => boolean): string | undefined {
  const number = typeof value === "string" ? parsed(value) : undefined;
  if (typeof number !== "number") return ofType(value);
  return fits(number) ? undefined : "";
}

function becoming(value: Value | undefined): string {
  return value === undefined ? "the value would be deleted" : `the value would be ${shown(value)}`;
}

/** Shortens a value for people. */
export function shown(value: Value): string {
  if (typeof value !== "string") return `${value.length} bytes`;
  if (value.length <= SHOWN) return value;
  // Does not cut between the two halves of one character.
  const isCut = value.charCodeAt(SHOWN - 1) >> 10 === 0x36;
  return `${value.slice(0, isCut ? SHOWN - 1 : SHOWN)}…`;
}

function ofType(value: Value): string {
  return `, which has type ${typeOf(value)}`;
}

function typeOf(value: Value): ValueType {
  if (typeof value !== "string") return "bytes";
  const json = parsed(value);
  if (json === null) return "null";
  if (Array.isArray(json)) return "array";
  return typeof json as ValueType;
}

function parsed(value: string): unknown {
  return JSON.parse(value);
}

/** The length in UTF-8. Each half of a surrogate pair counts for two of its four bytes. */
function byteLength(value: Value): number {
  if (typeof value !== "string") return value.length;
  let bytes = 0;
  for (let index = 0; index < value.length; index += 1) {
    const unit = value.charCodeAt(index);
    if (unit < 0x80) bytes += 1;
    else if (unit < 0x800 || (unit >= 0xd800 && unit < 0xe000)) bytes += 2;
    else bytes += 3;
  }
  return bytes;
}
