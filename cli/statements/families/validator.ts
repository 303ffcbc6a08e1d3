/** `validator`: the rule by which a node votes. */

import { type Rule, validatorText } from "../../../actors/data/validator.js";
import { RULES } from "../../../runtime/validation/validators.js";
import { type Arguments, choiceOf, numberOf, textOf } from "../parsing/arguments.js";
import type { Family } from "../statement-family.js";

export type ValidatorStatement = { kind: "validator"; node: string; rule: Rule | undefined };

export const VALIDATOR = {
  commands: {
    validator: {
      usage: "validator NODE [RULE]",
      says: "show or set the rule by which a node votes",
      details: [
        "A transaction that breaks the rule is aborted with the code `vetoed`. A node has one rule at a time:",
        "",
        "always              allow everything (the default)",
        "no-next             turn the next yes vote into a no, then return to the previous rule",
        "max-value-bytes N   written values must be at most N bytes long as JSON",
        "create-only [KEYS]  written keys must not exist yet",
        "must-exist [KEYS]   written keys must already exist",
        "minimum KEYS N      these keys must be numbers of at least N. Deleting them is allowed",
        "person              wait for a manual vote on each transaction (see `ballots` and `vote`)",
        "",
        "KEYS is a pattern in which * matches any text, such as accounts/*.",
        "The rule stays in effect across restarts until you change it.",
      ],
      examples: [
        "validator n2",
        "validator n2 minimum accounts/* 0",
        "validator n2 max-value-bytes 100",
        "validator n2 always",
      ],
      choices: RULES,
      names: "node",
      parse: (input) => {
        const node = input.text("the node");
        const token = input.takeAny();
        return { kind: "validator", node, rule: token && ruleIn(choiceOf(token, "the rule", RULES), input) };
      },
    },
  },
  handlers: {
    validator: async ({ node, rule }, session) => {
      const cluster = await session.cluster();
      const validator = rule ? await cluster.validate(node, rule) : await cluster.validator(node);
      return { kind: "done", text: `${node}: ${validatorText(validator)}`, facts: { node, validator } };
    },
  },
} satisfies Family<ValidatorStatement>;

function ruleIn(rule: Rule["rule"], input: Arguments): Rule {
  switch (rule) {
    case "max-value-bytes":
      return { rule, bytes: input.integer("the number of bytes", 0) };
    case "minimum":
      return { rule, keys: input.text("the key pattern"), least: numberOf(input.take("the minimum"), "the minimum") };
    case "create-only":
    case "must-exist": {
      const keys = input.takeAny();
      return { rule, ...(keys && { keys: textOf(keys, "the key pattern") }) };
    }
    case "always":
    case "no-next":
    case "person":
      return { rule };
  }
}
