/** Checks constraints, and turns them into the form of the core and back. */

import {
  CONSTRAINT_KINDS,
  type Constraint as CoreConstraint,
  constraintKey,
  encodeLimit,
  kindText,
} from "../../actors/data/constraints.js";
import { type Kind, type Limits, VALUE_TYPES } from "../../actors/data/value-rules.js";
import type { ClientOperation, ProtocolName } from "../../actors/transaction.js";
import type { Constraint, ConstraintRules } from "../api/cluster/constraints.js";
import { AyesError } from "../api/errors.js";
import type { Key } from "../api/operations.js";
import { shownKey } from "../encoding/user-keys.js";
import { describe } from "../support/json-shape.js";
import { checkChoice, mustBe } from "./expectations.js";
import { checkSchema } from "./json-schema.js";
import { checkPrefix } from "./keys.js";
import { checkBytes, checkNumber } from "./numbers.js";
import { checkDeadline, checkProtocol, requireKind, requireObject } from "./transactions.js";

const FIELDS = Object.fromEntries(CONSTRAINT_KINDS.map((kind) => [kind, []])) as Record<Kind, []>;

/** Checks rules, at least one, for the core. */
export function checkRules(rules: unknown, name = "the rules"): { [K in Kind]?: Limits[K] } {
  const record = requireObject(rules, name, CONSTRAINT_KINDS);
  const kinds = CONSTRAINT_KINDS.filter((kind) => record[kind] !== undefined);
  if (kinds.length === 0)
    throw new AyesError("invalid", `${name} must contain at least one of: ${CONSTRAINT_KINDS.join(", ")}`);
  const checked = Object.fromEntries(kinds.map((kind) => [kind, LIMITS[kind](record[kind], kind)]));
  const { min, max } = checked as Limits;
  if (min > max) throw new AyesError("invalid", `min (${min}) must not be greater than max (${max})`);
  return checked;
}

/** Checks kinds of constraints, at least one. */
export function checkKinds(kinds: unknown): Kind[] {
  if (!Array.isArray(kinds)) throw mustBe("the kinds", "an array", kinds);
  if (kinds.length === 0)
    throw new AyesError("invalid", "the list of kinds is empty. Omit it to remove all constraints on the prefix");
  return [...new Set(kinds.map((kind) => requireKind(kind, FIELDS, "a kind")))];
}

/** Options of a change, with defaults. */
export type CheckedChange = { protocol: ProtocolName | undefined; deadlineMs: number };

/** Checks the options of a change. Without a protocol it is the cluster's. */
export function checkChangeOptions(options: unknown = {}): CheckedChange {
  const record = requireObject(options, "the options", ["protocol", "deadlineMs"]);
  return {
    deadlineMs: checkDeadline(record.deadlineMs),
    protocol: record.protocol === undefined ? undefined : checkProtocol(record.protocol),
  };
}

/** Checks the constraint of an HTTP request: a prefix, and rules. */
export function checkConstraint(constraint: unknown): { prefix: Key; rules: ConstraintRules } {
  const { prefix, ...rules } = requireObject(constraint, "the constraint");
  checkRules(rules, "the constraint");
  checkNewPrefix(prefix);
  return { prefix: prefix as Key, rules: rules as ConstraintRules };
}

/** Requires a prefix, so that a forgotten word does not constrain all keys. */
export function checkRequiredPrefix(prefix: unknown): string {
  if (prefix === undefined) throw new AyesError("invalid", 'the prefix is missing. Use "" for all keys');
  return checkPrefix(prefix);
}

/** Checks the prefix of a new constraint. A `*` would be taken literally, so the constraint would protect nothing. */
export function checkNewPrefix(prefix: unknown): string {
  const checked = checkRequiredPrefix(prefix);
  const key = prefix as Key;
  const star = key.indexOf("*");
  if (star < 0) return checked;
  const detail = `a constraint takes a prefix without wildcards, but ${JSON.stringify(key)} has a *. The constraint was not added`;
  const plain = JSON.stringify(star === 0 ? "" : key.slice(0, star));
  throw new AyesError("invalid", detail, { next: `use the prefix ${plain}, which covers all keys that begin with it` });
}

/** The operations that write the constraints. */
export function operationsFor(prefix: string, rules: { [K in Kind]?: Limits[K] }): ClientOperation[] {
  return CONSTRAINT_KINDS.flatMap((kind) => {
    const limit = rules[kind];
    return limit === undefined
      ? []
      : [{ op: "put", key: constraintKey(kind, prefix), value: encodeLimit(kind, limit) }];
  });
}

/** Puts the constraints of each prefix together, ordered by prefix. */
export function grouped(constraints: readonly CoreConstraint[]): Constraint[] {
  const groups = new Map<string, Constraint>();
  for (const { prefix, kind, limit } of constraints) {
    const shown: unknown = kind === "shape" ? JSON.parse(limit) : limit;
    groups.set(prefix, { ...(groups.get(prefix) ?? { prefix: shownKey(prefix) }), [kind]: shown });
  }
  return [...groups].sort(([left], [right]) => (left < right ? -1 : 1)).map(([, group]) => group);
}

/** Rules as people type them: `min 0`. */
export function ruleTexts({ prefix: _, ...rules }: Constraint): string[] {
  return Object.entries(rules).map(([kind, limit]) => {
    const word = kindText(kind as Kind);
    if (limit === true) return word;
    return `${word} ${typeof limit === "object" ? JSON.stringify(limit) : limit}`;
  });
}

const LIMITS: { [K in Kind]: (limit: unknown, name: string) => Limits[K] } = {
  min: checkNumber,
  max: checkNumber,
  type: (limit) => checkChoice(limit, VALUE_TYPES, "the type"),
  createOnly: checkTrue,
  mustExist: checkTrue,
  maxBytes: checkBytes,
  shape: checkSchema,
};

function checkTrue(limit: unknown, name: string): true {
  if (limit === true) return limit;
  throw new AyesError("invalid", `${name} must be true, not ${describe(limit)}. To turn it off, remove the constraint`);
}
