/** Describes the routes for constraints. */

import { z } from "@hono/zod-openapi";
import { VALUE_TYPES } from "../../../actors/data/value-rules.js";
import { LIMITS } from "../../../runtime/api/limits.js";
import { inUnits } from "../../../runtime/support/text.js";
import {
  BAD,
  Committed,
  Deadline,
  DOWN,
  json,
  KeyJson,
  Key as KeySchema,
  LARGE,
  LATE,
  type Operations,
  Problem,
  Protocol,
  WRITTEN,
} from "./schemas.js";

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
const Constrained = Committed.extend({
  warning: z.string().optional().describe("Names array keys that the constraint does not cover."),
});
const Constraints = z.object({ constraints: z.array(Constraint) });
const Kinds = z
  .string()
  .meta({ description: "A comma-separated list of the rules to remove. Default: all.", example: "min,max" });
const Change = z.object({ protocol: Protocol, deadlineMs: Deadline }).partial();

export const constraintOperations: Operations = {
  readConstraints: {
    summary: "List constraints",
    responses: { 200: json(Constraints, "All constraints, by prefix."), ...DOWN, ...LATE },
  },
  putConstraint: {
    summary: "Add or change the constraints on a key prefix",
    request: { query: Change, body: json(Constraint, "The prefix and at least one rule.") },
    responses: {
      ...WRITTEN,
      200: json(Constrained, "Committed and durable on every replica."),
      ...BAD,
      Committed,
      ...LARGE,
    },
  },
  deleteConstraint: {
    summary: "Remove constraints from a key prefix",
    request: {
      query: Change.extend({ prefix: Prefix.optional(), prefixJson: KeyJson.optional(), kinds: Kinds.optional() }),
    },
    responses: { ...WRITTEN, 404: json(Problem, "The constraint does not exist."), ...BAD },
  },
};
