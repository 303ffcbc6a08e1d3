/** Routes for constraints on the keys with a prefix. */

import { isDeepStrictEqual } from "node:util";
import { VALUE_TYPES } from "../../../../actors/data/value-rules.js";
import type { ChangeOptions } from "../../../api/cluster/constraints.js";
import { LIMITS } from "../../../api/limits.js";
import type { Key } from "../../../api/operations.js";
import { inUnits } from "../../../support/text.js";
import {
  checkChangeOptions,
  checkConstraint,
  checkKinds,
  checkRequiredPrefix,
} from "../../../validation/constraints.js";
import { answerToResult, ok } from "../protocol/answers.js";
import { boundsIn } from "../protocol/query-keys.js";
import { numberOf, type Query } from "../protocol/request.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { COMMIT_OPTIONS, COMMITTED, DURABLE, KeyJson, Key as KeySchema, LATE, WRITTEN } from "./schemas.js";

const Prefix = s.text("A key prefix. The empty string matches every key.", "accounts/");
const RULES = {
  min: s.number(),
  max: s.number(),
  type: s.choice(VALUE_TYPES),
  createOnly: s.choice([true]),
  mustExist: s.choice([true]),
  maxBytes: s.integer(undefined, 0),
  shape: s.openObject({}, `A JSON Schema (2020-12) of at most ${inUnits(LIMITS.schemaBytes)}.`),
};
const Constraint = s.named("Constraint", s.object({ prefix: s.either(Prefix, KeySchema) }, RULES));
const Constrained = s.object(COMMITTED, { warning: s.text("Names array keys that the constraint does not cover.") });
const kinds = s.text("A comma-separated list of the rules to remove. Default: all.", "min,max");

export const constraintRoutes: readonly Route[] = [
  {
    operationId: "readConstraints",
    summary: "List constraints",
    method: "get",
    path: "/v1/constraints",
    responses: { 200: s.json(s.object({ constraints: s.list(Constraint) }), "All constraints, by prefix."), ...LATE },
    answer: async (_, { cluster }) => ok({ constraints: await cluster.constraints() }),
  },
  {
    operationId: "putConstraint",
    summary: "Add or change the constraints on a key prefix",
    method: "put",
    path: "/v1/constraints",
    target: "created-or-replaced",
    query: s.partial(COMMIT_OPTIONS),
    body: s.described(Constraint, "The prefix and at least one rule."),
    checksFields: true,
    responses: { ...WRITTEN, 200: s.json(Constrained, DURABLE) },
    async answer({ query, body }, { cluster }) {
      const options = changeOptionsOf(query);
      const { prefix, rules } = checkConstraint(body);
      return answerToResult(await cluster.constrain(prefix, rules, options));
    },
  },
  {
    operationId: "deleteConstraint",
    summary: "Remove constraints from a key prefix",
    method: "delete",
    path: "/v1/constraints",
    query: s.partial({ prefix: Prefix, prefixJson: KeyJson, kinds, ...COMMIT_OPTIONS }),
    responses: { ...WRITTEN, 404: "The constraint does not exist." },
    async answer({ query }, { cluster }) {
      const { prefix } = await boundsIn(query, async (asked) =>
        (await cluster.constraints()).some((constraint) => isDeepStrictEqual(constraint.prefix, asked.prefix)),
      );
      const named = query.kinds === undefined ? undefined : checkKinds(query.kinds.split(","));
      checkRequiredPrefix(prefix);
      return answerToResult(await cluster.unconstrain(prefix as Key, named, changeOptionsOf(query)));
    },
  },
];

function changeOptionsOf({ protocol, deadlineMs }: Query): ChangeOptions {
  return checkChangeOptions({ protocol, deadlineMs: numberOf(deadlineMs) });
}
