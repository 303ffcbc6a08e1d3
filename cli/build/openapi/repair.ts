/** Describes the routes for verification and repair. */

import { z } from "@hono/zod-openapi";
import { Anything, BAD, DOWN, EMPTY, json, NO_NODE, NOT_JSON, NodePath, type Operations } from "./schemas.js";

const Repaired = z
  .object({
    node: z.string(),
    source: z.string().optional(),
    keys: z.int(),
    logRecords: z.int(),
    contents: z.int(),
    lost: z.array(z.string()).optional(),
    kept: z.string().optional(),
  })
  .openapi("Repaired");
const Verification = z
  .object({ whole: z.boolean(), nodes: z.array(Anything), differences: z.array(z.any()) })
  .openapi("Verification");

export const repairOperations: Operations = {
  repair: {
    summary: "Repair a damaged node",
    description: "Copies the data from a healthy replica, and responds when the node is up again.",
    request: {
      params: NodePath,
      body: json(
        z.object({ force: z.boolean() }).partial(),
        "With `force`, the replica is rebuilt even if no row is damaged.",
      ),
    },
    responses: {
      200: json(Repaired, "What was copied, and where the old folder was moved."),
      ...NO_NODE,
      ...NOT_JSON,
      ...BAD,
      ...DOWN,
    },
  },
  verify: {
    summary: "Verify the data on all nodes",
    description: "Checks every row of every node, and compares the replicas.",
    request: { body: EMPTY },
    responses: {
      200: json(Verification, "The findings. `whole` is true if no damage or difference was found."),
      ...NOT_JSON,
      ...BAD,
    },
  },
};
