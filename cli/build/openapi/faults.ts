/** Describes the routes for fault injection. */

import { z } from "@hono/zod-openapi";
import { POINTS, type Point } from "../../../runtime/api/cluster/crash-points.js";
import { BAD, DOWN, EMPTY, Id, json, NOT_JSON, NodePath, type Operations, Problem } from "./schemas.js";

const Plan = z
  .object({
    at: z.enum(Object.keys(POINTS) as [Point, ...Point[]]).optional(),
    targets: z.array(z.string()).optional(),
    txn: Id.optional(),
    hit: z.int().min(1).optional(),
    restart: z.boolean().optional(),
  })
  .openapi("CrashPlan");
const Damage = z
  .object({
    between: z
      .array(z.string())
      .length(2)
      .meta({ description: "The two nodes at the ends of the link.", example: ["c1", "n1"] }),
    cut: z.boolean().optional(),
    delayMs: z.int().min(0).max(60_000).optional(),
  })
  .openapi("Damage");
const FAULT = {
  200: json(z.object({ node: z.string() }).catchall(z.any()), "The request was carried out."),
  404: json(Problem, "The node does not exist, or the server was started without --chaos."),
  ...NOT_JSON,
};

function onNode(summary: string, responses: object): Operations[string] {
  return {
    summary: `${summary} (requires --chaos)`,
    request: { params: NodePath, body: EMPTY },
    responses: { ...FAULT, ...responses },
  };
}

export const faultOperations: Operations = {
  damageLink: {
    summary: "Cut, delay or restore the link between two nodes (requires --chaos)",
    request: { body: json(Damage, "The link and the fault to apply.") },
    responses: {
      200: json(z.object({ links: z.array(Damage) }), "All links that are now cut or delayed."),
      404: json(Problem, "The node does not exist, or the server was started without --chaos."),
      ...NOT_JSON,
      ...BAD,
    },
  },
  crash: {
    summary: "Crash a node, now or at a crash point (requires --chaos)",
    request: { params: NodePath, body: json(Plan, "When to crash. An empty object crashes the node immediately.") },
    responses: { ...FAULT, ...BAD },
  },
  pause: onNode("Pause a node's process", { ...BAD, ...DOWN }),
  resume: onNode("Resume a paused node", { ...BAD, ...DOWN }),
  restart: {
    summary: "Restart a node that is down or does not respond, and wait until it is up",
    request: { params: NodePath, body: EMPTY },
    responses: {
      200: json(
        z.object({ node: z.string(), state: z.literal("up"), restarted: z.boolean() }),
        "The node is up. A node that responds keeps running, and `restarted` is false.",
      ),
      404: json(Problem, "The node does not exist."),
      ...NOT_JSON,
      ...BAD,
      ...DOWN,
    },
  },
};
