/** Checks rules for the votes of a node. */

import type { Rule } from "../../actors/data/validator.js";
import type { NodeId } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import { checkText } from "./keys.js";
import { checkBytes, checkNumber } from "./numbers.js";
import { checkNode } from "./requests.js";
import { requireFields, requireKind, requireObject } from "./transactions.js";

const RULE_FIELDS: Record<Rule["rule"], readonly string[]> = {
  always: [],
  "no-next": [],
  "max-value-bytes": ["bytes"],
  "create-only": ["keys"],
  "must-exist": ["keys"],
  minimum: ["keys", "least"],
  person: [],
};

/** The names of all rules. */
export const RULES = Object.keys(RULE_FIELDS) as Rule["rule"][];

/** Checks a rule for the core. */
export function checkRule(rule: unknown): Rule {
  const record = requireObject(rule, "the validator");
  const name = requireKind(record.rule, RULE_FIELDS, "the rule of the validator");
  requireFields(record, ["rule", ...RULE_FIELDS[name]], `the validator ${name}`);
  const { bytes, keys, least } = record;
  switch (name) {
    case "max-value-bytes":
      return { rule: name, bytes: checkBytes(bytes, "bytes") };
    case "minimum":
      return { rule: name, keys: checkPattern(keys), least: checkNumber(least, "least") };
    case "create-only":
    case "must-exist":
      return { rule: name, ...(keys !== undefined && { keys: checkPattern(keys) }) };
    case "always":
    case "no-next":
    case "person":
      return { rule: name };
  }
}

/** Checks the name of a node that votes in this cluster. */
export function checkVoter(
  node: unknown,
  { coordinators, replicas }: { coordinators: readonly NodeId[]; replicas: readonly NodeId[] },
): NodeId {
  const name = checkNode(node);
  if (replicas.includes(name)) return name;
  const voters = `${replicas.length === 1 ? "The only voting node is" : "The voting nodes are"} ${replicas.join(", ")}`;
  if (coordinators.includes(name))
    throw new AyesError("invalid", `${name} is a coordinator and does not vote. ${voters}`, { node: name });
  throw new AyesError("no-such-node", `there is no node ${name}. ${voters}`);
}

/** Checks a pattern of keys. It is compared with keys as the core has them. A text that ends with a separator is meant as a prefix. */
function checkPattern(keys: unknown): string {
  if (keys === "") throw new AyesError("invalid", "keys must not be empty");
  const pattern = checkText(keys, "keys");
  if (pattern.includes("*") || !/[/:._-]$/.test(pattern)) return pattern;
  const detail = `a validator takes a pattern of keys, so ${JSON.stringify(pattern)} would match only that one key. The validator was not changed`;
  throw new AyesError("invalid", detail, {
    next: `use ${JSON.stringify(`${pattern}*`)} for all keys with that prefix`,
  });
}
