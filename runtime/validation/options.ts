/** Checks the options of a call against a table of rules. */

import { AyesError } from "../api/errors.js";
import type { OptionKind, Rule, Rules } from "../api/option-rules.js";
import { nearest } from "../encoding/text/nearest.js";
import { describe } from "../support/json-shape.js";

const KINDS: Record<OptionKind, { allows: string; fits(value: unknown): boolean }> = {
  text: { allows: "a string", fits: (value: unknown) => typeof value === "string" },
  /** An empty path, which is usually an unset variable, means the current folder. */
  path: { allows: "a non-empty path", fits: (value: unknown) => typeof value === "string" && value !== "" },
  flag: { allows: "true or false", fits: (value: unknown) => typeof value === "boolean" },
  number: { allows: "a number of at least 0", fits: (value: unknown) => typeof value === "number" && value >= 0 },
  function: { allows: "a function", fits: (value: unknown) => typeof value === "function" },
  /** The call itself refuses a wrong value. */
  checked: { allows: "", fits: () => true },
};

/** Refuses options that a call does not know, and values that it does not understand. */
export function requireOptions(call: string, options: unknown, rules: Rules): void {
  if (!options) return;
  const kind = ignoredKindOf(options) ?? (Array.isArray(options) ? "an array" : undefined);
  const mistakes = kind ? [`the options must be an object, not ${kind}`] : mistakesIn(Object(options), rules);
  if (mistakes.length > 0) throw new AyesError("invalid", `${call}: ${mistakes.join("; ")}`);
}

/** For calls that refuse unknown fields themselves. A number, a date or a callback has no fields, so those calls would ignore it. */
export function requireRecord(call: string, options: unknown): void {
  if (ignoredKindOf(options)) requireOptions(call, options, {});
}

function ignoredKindOf(options: unknown): string | undefined {
  if (!options) return undefined;
  if (typeof options !== "object") return `a ${typeof options}`;
  const isRecord = Object.prototype.toString.call(options) === "[object Object]" || Object.keys(options).length > 0;
  return isRecord ? undefined : describe(options);
}

function mistakesIn(options: object, rules: Rules, within = ""): string[] {
  return Object.entries(options).flatMap(([name, value]: [string, unknown]) => {
    if (value === undefined || value === null) return [];
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (rule === undefined) return [`unknown option ${within}${name}${hintFor(name, Object.keys(rules), within)}`];
    if (typeof rule === "object" && !isList(rule) && typeof value === "object") {
      return mistakesIn(value, rule, `${within}${name}.`);
    }
    const { allows, fits } = kindOf(rule);
    return fits(value) ? [] : [`${within}${name} must be ${allows}, not ${describe(value)}`];
  });
}

function hintFor(name: string, known: readonly string[], within: string): string {
  if (known.length === 0) return " (this call has no options)";
  const near = nearest(name, known);
  return near === undefined ? ` (expected one of: ${known.join(", ")})` : ` (did you mean ${within}${near}?)`;
}

function kindOf(rule: Rule): { allows: string; fits(value: unknown): boolean } {
  if (typeof rule === "string") return KINDS[rule];
  if (!isList(rule)) return { allows: "an object", fits: () => false };
  return {
    allows: rule.map((value) => JSON.stringify(value)).join(" or "),
    fits: (value) => rule.includes(value as string),
  };
}

function isList(rule: Rule): rule is readonly string[] {
  return Array.isArray(rule);
}
