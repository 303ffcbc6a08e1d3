/** Routes for constraints on the keys with a prefix. */

import { z } from "@hono/zod-openapi";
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
import { answerToResult } from "../protocol/answers.js";
import { jsonName, keysIn, numberOf, queryOf, readObject } from "../protocol/request.js";
import { fromQuery, type Route } from "../route.js";
import {
  BAD,
  Deadline,
  DOWN,
  json,
  KeyJson,
  Key as KeySchema,
  LARGE,
  LATE,
  Problem,
  Protocol,
  WRITTEN,
} from "../schemas.js";

const CHANGE_FIELDS = ["protocol", "deadlineMs"];

const Prefix = z
  .string()
  .meta({ description: "A key prefix. The empty string matches every key.", example: "accounts/" });
const Schema = z
  .record(z.string(), z.any())
  .describe(`A JSON Schema (2020-12) of at most ${inUnits(LIMITS.schemaBytes)}.`);
const Constraint = z
  .object({ prefix: z.union([Prefix, KeySchema]) })
  .extend(
    z
      .object({
        min: z.number(),
        max: z.number(),
        type: z.enum(VALUE_TYPES),
        createOnly: z.literal(true),
        mustExist: z.literal(true),
        maxBytes: z.int().min(0),
        shape: Schema,
      })
      .partial().shape,
  )
  .openapi("Constraint");
const Constraints = z.object({ constraints: z.array(Constraint) });
const Kinds = z
  .string()
  .meta({ description: "A comma-separated list of the rules to remove. Default: all.", example: "min,max" });
const Change = z.object({ protocol: Protocol, deadlineMs: Deadline }).partial();

export const constraintRoutes: readonly Route[] = [
  {
    operationId: "readConstraints",
    method: "get",
    path: "/v1/constraints",
    summary: "List constraints",
    responses: { 200: json(Constraints, "All constraints, by prefix."), ...DOWN, ...LATE },
    answer: fromQuery([], async (_, { cluster }) => ({ constraints: await cluster.constraints() })),
  },
  {
    operationId: "putConstraint",
    method: "put",
    path: "/v1/constraints",
    summary: "Add or change the constraints on a key prefix",
    request: { query: Change, body: json(Constraint, "The prefix and at least one rule.") },
    responses: { ...WRITTEN, ...BAD, ...LARGE },
    async answer(request, { cluster }) {
      const options = changeOptionsOf(queryOf(request, CHANGE_FIELDS));
      const { prefix, rules } = checkConstraint(await readObject(request));
      return answerToResult(await cluster.constrain(prefix, rules, options));
    },
  },
  {
    operationId: "deleteConstraint",
    method: "delete",
    path: "/v1/constraints",
    summary: "Remove constraints from a key prefix",
    request: {
      query: Change.extend({ prefix: Prefix.optional(), prefixJson: KeyJson.optional(), kinds: Kinds.optional() }),
    },
    responses: { ...WRITTEN, 404: json(Problem, "The constraint does not exist."), ...BAD },
    async answer(request, { cluster }) {
      const query = queryOf(request, ["prefix", jsonName("prefix"), "kinds", ...CHANGE_FIELDS]);
      const { prefix } = keysIn(query, ["prefix"]);
      const named = query.kinds === undefined ? undefined : checkKinds(query.kinds.split(","));
      checkRequiredPrefix(prefix);
      return answerToResult(await cluster.unconstrain(prefix as Key, named, changeOptionsOf(query)));
    },
  },
];

function changeOptionsOf({ protocol, deadlineMs }: Record<string, string>): ChangeOptions {
  return checkChangeOptions({ protocol, deadlineMs: numberOf(deadlineMs) });
}
