/**
 * What each kind of operation reads, leaves and carries. The vote, the engines, the write set of a transaction function, the limits and
 * the fingerprint ask this module, so that they cannot disagree about a kind.
 */

import type { Key, Millis, Operation, TxnId, Value, Why, Write } from "../transaction.js";
import { addTo } from "./value.js";

type Kind = Operation["op"];
type OfKind<Name> = Extract<Operation, { op: Name }>;

/** When a written key expires. Without either field it never does. `ttlMs` is what the caller asked for if both are present. */
export type Lifetime = { readonly ttlMs?: Millis; readonly expiresAt?: Millis };

type Meaning<Of> = {
  /** The key whose value the operation needs. */
  reads(operation: Of): Key | undefined;
  /** The new value of the operation's key, or the reason for an abort. `read` is the value of the key that `reads` names. */
  leaves: "nothing" | ((operation: Of, read: Value | undefined) => Value | Pick<Why, "code" | "detail">);
  /** The lifetime of the new value. `old` is what the key holds, unless it is absent or has expired. */
  lifetime(operation: Of, old: Lifetime | undefined): Lifetime;
  /** The data that the operation carries. It counts towards the size of a transaction. */
  payload(operation: Of): Value | undefined;
  /** All else that distinguishes two requests of this kind for one key. Fingerprints are stored, so these texts must never change. */
  parameters(operation: Of): readonly string[];
};

const NO_PARAMETERS: readonly string[] = [];
const UNLIMITED: Lifetime = {};
const none = (): undefined => undefined;
const unlimited = (): Lifetime => UNLIMITED;

const MEANINGS = {
  put: {
    reads: none,
    leaves: ({ value }): Value => value,
    lifetime: (put): Lifetime => put,
    payload: ({ value }): Value => value,
    // A repeated request has the same `ttlMs`, but the `expiresAt` that follows from it is later.
    parameters({ ttlMs, expiresAt }): readonly string[] {
      if (ttlMs !== undefined) return [String(ttlMs)];
      return expiresAt === undefined ? NO_PARAMETERS : ["at", String(expiresAt)];
    },
  },
  del: { reads: none, leaves: "nothing", lifetime: unlimited, payload: none, parameters: () => NO_PARAMETERS },
  add: {
    reads: ({ key }): Key => key,
    leaves: ({ delta }, read) => addTo(read, delta),
    lifetime: (add, old): Lifetime => old ?? add,
    payload: none,
    parameters: ({ delta, ttlMs }) => (ttlMs === undefined ? [String(delta)] : [String(delta), String(ttlMs)]),
  },
  copy: {
    reads: ({ source }): Key => source,
    leaves: (_, read) => read ?? { code: "not-found" },
    lifetime: unlimited,
    payload: none,
    parameters: ({ source }) => [source],
  },
  // The vote applies an expiry only if the key was not written since (`expired` in expiry.ts).
  expire: { reads: none, leaves: "nothing", lifetime: unlimited, payload: none, parameters: ({ at }) => [String(at)] },
} satisfies { readonly [Name in Kind]: Meaning<OfKind<Name>> };

/** The operations whose result depends on a stored value. */
type Reading = { [Name in Kind]: (typeof MEANINGS)[Name]["reads"] extends typeof none ? never : OfKind<Name> }[Kind];

function meaningOf({ op }: Operation): Meaning<Operation> {
  return MEANINGS[op] as Meaning<Operation>;
}

/** The key whose value an operation needs: its own key, another key, or none. */
export function keyReadBy(operation: Operation): Key | undefined {
  return meaningOf(operation).reads(operation);
}

export function isReading(operation: Operation): operation is Reading {
  return keyReadBy(operation) !== undefined;
}

export function isDeletion(operation: Operation): boolean {
  return meaningOf(operation).leaves === "nothing";
}

/** The write that an operation results in, without its lifetime, or the reason for an abort. `read` is asked only for `keyReadBy`. */
export function writeOf(operation: Operation, version: TxnId, read: (key: Key) => Value | undefined): Write | Why {
  const { key } = operation;
  const { reads, leaves } = meaningOf(operation);
  if (leaves === "nothing") return { key, value: undefined, version };
  const source = reads(operation);
  const value = leaves(operation, source === undefined ? undefined : read(source));
  return typeof value === "string" || !("code" in value) ? { key, value, version } : { ...value, key: source ?? key };
}

/**
 * The lifetime of the key after an operation. Without `old`, it is the lifetime that the operation asks for. The result may have further
 * fields, so read its fields instead of spreading it.
 */
export function lifetimeOf(operation: Operation, old?: Lifetime): Lifetime {
  return meaningOf(operation).lifetime(operation, old);
}

export function payloadOf(operation: Operation): Value | undefined {
  return meaningOf(operation).payload(operation);
}

export function parametersOf(operation: Operation): readonly string[] {
  return meaningOf(operation).parameters(operation);
}
