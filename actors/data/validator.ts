/** A validator is a rule by which a replica votes no, such as a minimum for a balance. */

import type { Key, Why, Write } from "../transaction.js";
import { isOwnKey } from "./key-order.js";
import { type Demand, flawOf, type Sight } from "./value-rules.js";

/** A key pattern in which `*` matches any text, including none: `accounts/*`. */
export type KeyPattern = string;

/**
 * A built-in validator for one node. A transaction that violates it is aborted with `vetoed`.
 * - `always`: accepts every transaction.
 * - `no-next`: turns the next yes vote into a no. Then the previous validator applies again.
 * - `max-value-bytes`: limits the size of each written value. JSON is measured as UTF-8 text.
 * - `create-only`, `must-exist`: written keys must not exist yet, or must already exist. `keys` limits the rule to a
 *   pattern.
 * - `minimum`: the matching keys must be numbers of at least `least`. They can be deleted.
 * - `person`: waits for a manual vote with `castVote()`.
 */
export type Rule =
  | { rule: "always" }
  | { rule: "no-next" }
  | { rule: "max-value-bytes"; bytes: number }
  | { rule: "create-only" | "must-exist"; keys?: KeyPattern }
  | { rule: "minimum"; keys: KeyPattern; least: number }
  | { rule: "person" };

/** The validator of a node. The rule `outside` stands for a function of the application. */
export type Validator =
  Exclude<Rule, { rule: "no-next" }> | { rule: "no-next"; after: Validator } | { rule: "outside" };

/** The answer of a person or a function about one transaction. */
export type Verdict = { rule: "verdict"; yes: boolean; detail: string };

type Objection = Pick<Why, "key" | "detail">;
type WriteRule = Exclude<Rule, { rule: "always" | "no-next" | "person" }>;

export const ALWAYS: Validator = { rule: "always" };

/** Whether a person or a function decides. */
export function isAsked({ rule }: Validator | Verdict): boolean {
  return rule === "outside" || rule === "person";
}

/** The validator after a node was given a new one. */
export function succeed(current: Validator, next: Rule | Validator): Validator {
  if (next.rule !== "no-next" || "after" in next) return next;
  return { ...next, after: current.rule === "no-next" ? current.after : current };
}

/** Why these writes break a rule; undefined if they do not. People and functions are not asked here. */
export function objectionTo(
  writes: readonly Write[],
  ruling: Validator | Verdict,
  sight: Sight,
): Objection | undefined {
  switch (ruling.rule) {
    case "always":
    case "outside":
    case "person":
      return undefined;
    case "no-next":
      return { detail: "no-next" };
    case "verdict":
      return ruling.yes ? undefined : { detail: ruling.detail };
    default: {
      const demand = demandOf(ruling);
      for (const write of writes) {
        const flaw = isMeant(write.key, ruling) ? flawOf(write, demand, sight) : undefined;
        if (flaw !== undefined) return { key: write.key, detail: `${validatorText(ruling)}: ${flaw}` };
      }
      return undefined;
    }
  }
}

function demandOf(rule: WriteRule): Demand {
  switch (rule.rule) {
    case "max-value-bytes":
      return { kind: "maxBytes", limit: rule.bytes };
    case "create-only":
      return { kind: "createOnly", limit: true };
    case "must-exist":
      return { kind: "mustExist", limit: true };
    case "minimum":
      return { kind: "min", limit: rule.least };
  }
}

/** Whether a rule is about this key. Files have no values for a rule. */
function isMeant(key: Key, rule: WriteRule): boolean {
  if (isOwnKey(key)) return false;
  return !("keys" in rule) || rule.keys === undefined || matches(key, rule.keys);
}

/** As it is written at the prompt: `minimum accounts/* 0`. */
export function validatorText(validator: Validator): string {
  switch (validator.rule) {
    case "no-next":
      return `no-next, then ${validatorText(validator.after)}`;
    case "max-value-bytes":
      return `max-value-bytes ${validator.bytes}`;
    case "create-only":
    case "must-exist":
      return validator.keys === undefined ? validator.rule : `${validator.rule} ${patternText(validator.keys)}`;
    case "minimum":
      return `minimum ${patternText(validator.keys)} ${validator.least}`;
    default:
      return validator.rule;
  }
}

function patternText(keys: KeyPattern): string {
  return /^[\w/.:*][\w/.:*@-]*$/.test(keys) ? keys : JSON.stringify(keys);
}

function matches(key: Key, pattern: KeyPattern): boolean {
  const [start = "", ...parts] = pattern.split("*");
  const end = parts.pop();
  if (end === undefined) return key === pattern;
  if (!key.startsWith(start)) return false;
  let at = start.length;
  for (const part of parts) {
    const found = key.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return key.length - end.length >= at && key.endsWith(end);
}
