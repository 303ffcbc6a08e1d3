/**
 * Rules for options of calls that go on with those that they do not know: programs that misspell one have always run. They
 * are told once, in their log or as a process warning. All other calls refuse such options: see `requireFields`.
 */

import type { Log } from "../api/log.js";
import type { OptionKind, Rule, Rules } from "../api/option-rules.js";
import { warnOnce } from "../diagnostics/warnings.js";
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

/** Tells of options that a call does not know, and of values that it does not understand. */
export function warnOfOptions(call: string, options: unknown, rules: Rules, log?: unknown): void {
  if (!options) return;
  const kind = Object.hasOwn(Object(options), "0") ? "a string" : ignoredKindOf(options);
  const flaws = kind ? [`the options must be an object, not ${kind}`] : flawsIn(Object(options), rules);
  if (flaws.length === 0) return;
  const says = `${call}: ${flaws.join("; ")}`;
  if (typeof log === "function") return (log as Log)({ level: "warn", event: "wrong-option", says });
  warnOnce("AYES_OPTION", says);
}

/** For calls that refuse unknown fields. A number, a date or a callback has no fields, so those calls would ignore it silently. */
export function warnIfIgnored(call: string, options: unknown): void {
  if (ignoredKindOf(options)) warnOfOptions(call, options, {});
}

/** The text leaves out the value, because each distinct warning is printed and remembered. */
function ignoredKindOf(options: unknown): string | undefined {
  if (!options) return undefined;
  if (typeof options !== "object") return `a ${typeof options}`;
  const isRecord = Object.prototype.toString.call(options) === "[object Object]" || Object.keys(options).length > 0;
  return isRecord ? undefined : describe(options);
}

function flawsIn(options: object, rules: Rules, within = ""): string[] {
  return Object.entries(options).flatMap(([name, value]: [string, unknown]) => {
    if (value === undefined || value === null) return [];
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (rule === undefined) return [`unknown option ${within}${name}${hintFor(name, Object.keys(rules), within)}`];
    if (typeof rule === "object" && !isList(rule) && typeof value === "object") {
      return flawsIn(value, rule, `${within}${name}.`);
    }
    const { allows, fits } = kindOf(rule);
    return fits(value) ? [] : [`${within}${name} must be ${allows}, not ${describe(value)}`];
  });
}

function hintFor(name: string, known: readonly string[], within: string): string {
  if (known.length === 0) return " (this call has no options, and ignores it)";
  const near = nearest(name, known);
  return near === undefined ? ` (expected one of: ${known.join(", ")})` : ` (did you mean ${within}${near}?)`;
}

function kindOf(rule: Rule): { allows: string; fits(value: unknown): boolean } {
  if (typeof rule === "string") return KINDS[rule];
  if (!isList(rule)) return { allows: "an object", fits: () => false };
  return {
    allows: rule.map((value) => JSON.stringify(value)).join(" or "),
    fits: (value) => rule.includes(String(value)),
  };
}

function isList(rule: Rule): rule is readonly string[] {
  return Array.isArray(rule);
}
