/** `constraint`: what the values of keys with a prefix must fulfil. */

import { CONSTRAINT_KINDS, kindText } from "../../../actors/data/constraints.js";
import { type Kind, VALUE_TYPES } from "../../../actors/data/value-rules.js";
import type { Constraint, ConstraintKind, ConstraintRules } from "../../../runtime/api/cluster/constraints.js";
import type { Key } from "../../../runtime/api/operations.js";
import { ruleTexts } from "../../../runtime/validation/constraints.js";
import { Problem } from "../../terminal/problem.js";
import { harmlessTable } from "../../terminal/table.js";
import { loadJson, type ValueSource } from "../../terminal/values.js";
import type { Shown, View } from "../../terminal/view.js";
import { type Arguments, choiceOf, keyOf, numberOf, textOf, valueIn } from "../parsing/arguments.js";
import type { Token } from "../parsing/tokens.js";
import type { Family } from "../statement-family.js";

/** Rules with a schema that is not loaded yet. */
type RulesTyped = Omit<ConstraintRules, "shape"> & { shape?: ValueSource };

export type ConstraintStatement =
  | { kind: "constraints" }
  | { kind: "constrain"; prefix: Key; rules: RulesTyped }
  /** An empty list means all kinds. */
  | { kind: "unconstrain"; prefix: Key; kinds: ConstraintKind[] };

export type ConstraintReply = { kind: "constraints"; constraints: Constraint[] };

/** A file may hold anything; the cluster says whether it is a schema. */
type Schema = NonNullable<ConstraintRules["shape"]>;

/** Kinds of constraints as they are typed. */
export const KIND_WORDS: readonly string[] = CONSTRAINT_KINDS.map(kindText);

export const CONSTRAINT_ACTIONS = ["list", "add", "remove"] as const;

/** Long, because every replica reads all keys that the constraint binds. */
const CHANGE = { deadlineMs: 60_000 };

export const CONSTRAINT = {
  commands: {
    constraint: {
      usage: "constraint list | add PREFIX CONSTRAINT... | remove PREFIX [NAME...]",
      says: "list, add or remove rules for the values under a key prefix",
      details: [
        "Every replica enforces the constraints. A transaction that violates one is aborted with the code `constraint`.",
        "",
        "min N, max N   the value must be a number of at least N, or at most N",
        "type TYPE      the value must be of type string, number, boolean, object, array, null or bytes",
        "create-only    keys can be created, but never changed or deleted",
        "must-exist     only existing keys can be written",
        "max-bytes N    the value must be at most N bytes long as JSON",
        "shape FILE     the value must match the JSON Schema (2020-12) in FILE. You can also give the schema inline",
        "",
        "Only create-only and must-exist restrict deletes.",
        "The empty prefix '' matches every key.",
        "If existing data violates a new constraint, the constraint is rejected and the error names the first such keys.",
        "A new constraint replaces one of the same name on the same prefix.",
        "`min 0` can also be written as `--min 0`.",
      ],
      examples: [
        "constraint add accounts/ min 0 type number",
        "constraint add users/ shape user.schema.json",
        "constraint list",
        "constraint remove accounts/ type",
      ],
      choices: [...CONSTRAINT_ACTIONS, ...KIND_WORDS],
      readsOptions: true,
      parse: parseConstraint,
    },
  },
  handlers: {
    constraints: async (_, session) => {
      return { kind: "constraints", constraints: await (await session.cluster()).constraints() };
    },
    constrain: async ({ prefix, rules: { shape, ...others } }, session) => {
      session.requireNone();
      const rules = shape ? { ...others, shape: (await loadJson(shape, session.readFile)) as Schema } : others;
      return session.concluded(await (await session.cluster()).constrain(prefix, rules, CHANGE));
    },
    unconstrain: async ({ prefix, kinds }, session) => {
      session.requireNone();
      const named = kinds.length > 0 ? kinds : undefined;
      return session.concluded(await (await session.cluster()).unconstrain(prefix, named, CHANGE));
    },
  },
  outputs: {
    constraints: {
      text: (view, { constraints }) => constraintsText(view, constraints),
      json: ({ constraints }) => constraints,
    },
  },
} satisfies Family<ConstraintStatement, ConstraintReply>;

/** Takes `min 0` also as `--min 0`, which people write in a shell. */
function parseConstraint(input: Arguments): ConstraintStatement {
  const action = input.choice("the action", CONSTRAINT_ACTIONS);
  if (action === "list") return { kind: "constraints" };
  const prefix = keyOf(input.take("the prefix"), "the prefix");
  if (action === "remove") return { kind: "unconstrain", prefix, kinds: input.rest().map(kindOf) };
  const rules: RulesTyped = {};
  for (let token: Token | undefined = input.take("a constraint"); token; token = input.takeAny()) {
    const kind = kindOf(token);
    if (rules[kind] !== undefined) throw new Problem(`${kindText(kind)} is given twice`, token.start);
    readRule(kind, input, rules);
  }
  return { kind: "constrain", prefix, rules };
}

function kindOf(token: Token): Kind {
  const word = choiceOf({ ...token, text: token.text.replace(/^--/, "") }, "a constraint", KIND_WORDS);
  return CONSTRAINT_KINDS.find((kind) => kindText(kind) === word) ?? "min";
}

function readRule(kind: Kind, input: Arguments, rules: RulesTyped): void {
  switch (kind) {
    case "min":
    case "max":
      rules[kind] = numberOf(input.take(`the number after ${kind}`), kind);
      break;
    case "type":
      rules.type = input.choice("the type", VALUE_TYPES);
      break;
    case "maxBytes":
      rules.maxBytes = input.integer("the number of bytes", 0);
      break;
    case "shape":
      rules.shape = schemaIn(input.take("the schema or its file"));
      break;
    case "createOnly":
    case "mustExist":
      rules[kind] = true;
      break;
    default:
      kind satisfies never;
  }
}

/** Takes an object as the schema itself, and any other word as the name of its file, with or without @. */
function schemaIn(token: Token): ValueSource {
  const isSchema = token.kind === "json" || /^\s*\{/.test(token.text);
  return isSchema ? valueIn(token) : { file: textOf(token, "the file").replace(/^@/, "") };
}

/** One prefix a line, with its constraints as they can be typed again. */
function constraintsText(view: View, constraints: readonly Constraint[]): Shown {
  if (constraints.length === 0) return view.terminal ? { remark: "no constraints" } : {};
  const rows = constraints.map((constraint) => [JSON.stringify(constraint.prefix), ruleTexts(constraint).join(" ")]);
  return { result: harmlessTable(view, ["prefix", "constraints"], rows) };
}
