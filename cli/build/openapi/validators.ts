/** Describes the routes for validators. */

import { z } from "@hono/zod-openapi";
import { BAD, DOWN, json, NodePath, type Operations, Problem } from "./schemas.js";

const Keys = z.string().meta({ description: "A key pattern in which * matches any text.", example: "accounts/*" });
const Rule = z
  .union([
    z.object({ rule: z.enum(["always", "no-next", "person"]) }),
    z.object({ rule: z.literal("max-value-bytes"), bytes: z.int().min(0) }),
    z.object({ rule: z.enum(["create-only", "must-exist"]), keys: Keys.optional() }),
    z.object({ rule: z.literal("minimum"), keys: Keys, least: z.number() }),
  ])
  .openapi("Rule");
const Ruled = z
  .object({ node: z.string(), validator: z.object({ rule: z.string() }).catchall(z.any()) })
  .openapi("Ruled");

export const validatorOperations: Operations = {
  readValidator: {
    summary: "Get a node's validator",
    request: { params: NodePath },
    responses: {
      200: json(Ruled, "The node's validator."),
      404: json(Problem, "The node does not exist or does not vote."),
      ...BAD,
    },
  },
  putValidator: {
    summary: "Set a node's validator",
    request: { params: NodePath, body: json(Rule, "The rule by which the node votes.") },
    responses: {
      200: json(Ruled, "The validator is in effect."),
      404: json(Problem, "The node does not exist or does not vote."),
      ...BAD,
      ...DOWN,
    },
  },
};
