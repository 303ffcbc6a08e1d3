/**
 * Constraints: demands on all keys with a prefix. Each is a row of data under a key that no user can have, so a
 * transaction changes it and all replicas agree on it.
 */

import type { Env } from "../protocol.js";
import type { Entry, Key, KeyRange, Position, Value, Why, Write } from "../transaction.js";
import { FIRST_KEY, isOwnKey, OWN, prefixRange } from "./key-order.js";
import { entriesIn } from "./page.js";
import { type Demand, flawOf, type Kind, type Limits } from "./value-rules.js";

export type Constraint = Demand & { prefix: Key };

/** The prefix of all constraints. */
export const CONSTRAINTS: Key = `${OWN}constraint/`;

/**
 * The row with the position of the look on which the latest change of constraints rests: the cluster had read all bound keys by
 * then, beside the writes of others. So replicas look only at what was written since, and nobody waits for them.
 */
export const LOOKED: Key = `${OWN}looked`;

const KINDS: Record<Kind, true> = {
  min: true,
  max: true,
  type: true,
  createOnly: true,
  mustExist: true,
  maxBytes: true,
  shape: true,
};
export const CONSTRAINT_KINDS = Object.keys(KINDS) as Kind[];

/** The key of a constraint. There is one of a kind for each prefix. */
export function constraintKey(kind: Kind, prefix: Key): Key {
  return `${CONSTRAINTS}${kind}/${prefix}`;
}

/** The constraint under this key, if it is one. */
export function constraintAt(key: Key): { kind: Kind; prefix: Key } | undefined {
  if (!isOwnKey(key) || !key.startsWith(CONSTRAINTS)) return undefined;
  const end = key.indexOf("/", CONSTRAINTS.length);
  return { kind: key.slice(CONSTRAINTS.length, end) as Kind, prefix: key.slice(end + 1) };
}

/** The users' keys that a constraint on this prefix binds. */
export function boundRange(prefix: Key): KeyRange {
  return prefix === "" ? { start: FIRST_KEY } : prefixRange(prefix);
}

/** The stored value. A schema is JSON text already. */
export function encodeLimit<K extends Kind>(kind: K, limit: Limits[K]): Value {
  return kind === "shape" ? (limit as string) : JSON.stringify(limit);
}

/** The constraint that a write sets, if it does. */
export function constraintIn({ key, value }: Pick<Write, "key" | "value">): Constraint | undefined {
  const place = value === undefined ? undefined : constraintAt(key);
  if (!place) return undefined;
  const text = String(value);
  return { ...place, limit: place.kind === "shape" ? text : JSON.parse(text) } as Constraint;
}

/** As people read it: `min 0 on accounts/`. A schema is left out. */
export function constraintText(constraint: Constraint): string {
  const { kind, prefix } = constraint;
  const hasLimit = kind !== "createOnly" && kind !== "mustExist" && kind !== "shape";
  const limit = hasLimit ? ` ${constraint.limit}` : "";
  return `${kindText(kind)}${limit} on ${prefix === "" ? "all keys" : prefixText(prefix)}`;
}

/** As people write it: `create-only`. */
export function kindText(kind: Kind): string {
  return kind.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

function prefixText(prefix: Key): string {
  return /^[\w/.:][\w/.:@-]*$/.test(prefix) ? prefix : JSON.stringify(prefix);
}

export type Sight = Pick<Env, "read" | "scan" | "misfit" | "writtenSince">;

type Rows = Pick<Env, "scan">;
export type Objection = Pick<Why, "code" | "key" | "constraint" | "detail">;

/** The most constraints in a cluster. */
const MOST = 1000;
/** Keys that an objection to a new constraint names. */
const NAMED = 5;

/** The constraints in force at a node, kept in memory. */
export class Constraints {
  /** By prefix and kind; loaded when first needed. */
  #inForce: Map<Key, Map<Kind, Constraint>> | undefined;
  #count = 0;
  /** The lengths of all prefixes, shortest first. */
  #lengths: number[] = [];

  /** To be called for each committed write, in the same turn. */
  wrote(write: Write, world: Rows): void {
    const place = constraintAt(write.key);
    if (place) this.#set(this.#loaded(world), write, place);
  }

  /**
   * The first objection to these writes: a value that breaks a constraint, or a new constraint that a committed key
   * breaks.
   */
  objectionTo(writes: readonly Write[], sight: Sight): Objection | undefined {
    const inForce = this.#loaded(sight);
    const lookedAt = writes.find(({ key }) => key === LOOKED)?.value;
    for (const write of writes) {
      const objection = isOwnKey(write.key)
        ? this.#objectionToChange(write, sight, lookedAt === undefined ? undefined : Number(lookedAt))
        : this.#flawOf(write, inForce, sight);
      if (objection) return objection;
    }
    return undefined;
  }

  #flawOf(write: Write, inForce: ReadonlyMap<Key, ReadonlyMap<Kind, Constraint>>, sight: Sight): Objection | undefined {
    const { key } = write;
    for (const length of this.#lengths) {
      if (length > key.length) return undefined;
      for (const constraint of inForce.get(key.slice(0, length))?.values() ?? []) {
        const detail = flawOf(write, constraint, sight);
        if (detail !== undefined) return { code: "constraint", key, constraint: constraintText(constraint), detail };
      }
    }
    return undefined;
  }

  #objectionToChange(write: Write, sight: Sight, lookedAt: Position | undefined): Objection | undefined {
    const constraint = constraintIn(write);
    // Every write since has been checked against an unchanged constraint.
    if (!constraint || sight.read(write.key)?.value === write.value) return undefined;
    const text = constraintText(constraint);
    if (this.#count >= MOST && sight.read(write.key) === undefined) {
      return {
        code: "constraint",
        constraint: text,
        detail: `the cluster has reached the limit of ${MOST} constraints`,
      };
    }
    const violators = new Violators(constraint);
    if (violators.canBe) for (const entry of unseen(constraint, sight, lookedAt)) violators.look(entry, sight);
    return violators.objection;
  }

  #loaded(world: Rows): Map<Key, Map<Kind, Constraint>> {
    if (this.#inForce) return this.#inForce;
    const inForce = new Map<Key, Map<Kind, Constraint>>();
    this.#inForce = inForce;
    for (const { key, stored } of entriesIn(prefixRange(CONSTRAINTS), world)) {
      const place = constraintAt(key);
      if (place) this.#set(inForce, { key, value: stored.value }, place);
    }
    return inForce;
  }

  #set(
    inForce: Map<Key, Map<Kind, Constraint>>,
    write: Pick<Write, "key" | "value">,
    { kind, prefix }: { kind: Kind; prefix: Key },
  ): void {
    const constraint = constraintIn(write);
    const ofPrefix = inForce.get(prefix) ?? new Map<Kind, Constraint>();
    this.#count -= ofPrefix.size;
    if (constraint) ofPrefix.set(kind, constraint);
    else ofPrefix.delete(kind);
    this.#count += ofPrefix.size;
    if (ofPrefix.size > 0) inForce.set(prefix, ofPrefix);
    else inForce.delete(prefix);
    this.#lengths = [...new Set([...inForce.keys()].map((name) => name.length))].sort((left, right) => left - right);
  }
}

/** Committed entries that a new constraint binds, and that nobody has looked at. */
function unseen({ prefix }: Constraint, sight: Sight, lookedAt: Position | undefined): Iterable<Entry> {
  const range = boundRange(prefix);
  const written = lookedAt === undefined ? undefined : sight.writtenSince(lookedAt, range);
  return written === undefined
    ? entriesIn(range, sight)
    : written.flatMap((key) => {
        const stored = sight.read(key);
        return stored ? [{ key, stored }] : [];
      });
}

/** Committed keys that break a new constraint: the first ones, and their number. */
export class Violators {
  readonly #constraint: Constraint;
  readonly #keys: Key[] = [];
  #count = 0;

  constructor(constraint: Constraint) {
    this.#constraint = constraint;
  }

  /** Some kinds are about changes, so no committed key breaks them. */
  get canBe(): boolean {
    return this.#constraint.kind !== "createOnly" && this.#constraint.kind !== "mustExist";
  }

  look({ key, stored }: Entry, sight: Pick<Sight, "misfit">): void {
    const ofEntry = { read: () => stored, misfit: sight.misfit.bind(sight) };
    if (flawOf({ key, ...stored }, this.#constraint, ofEntry) === undefined) return;
    this.#count += 1;
    if (this.#keys.length < NAMED) this.#keys.push(key);
  }

  get objection(): Objection | undefined {
    const [key] = this.#keys;
    if (key === undefined) return undefined;
    const more = this.#count - this.#keys.length;
    const named = this.#keys.map((name) => JSON.stringify(name)).join(", ");
    const detail = `existing keys violate it: ${named}${more > 0 ? ` and ${more} more` : ""}`;
    return { code: "constraint", key, constraint: constraintText(this.#constraint), detail };
  }
}
