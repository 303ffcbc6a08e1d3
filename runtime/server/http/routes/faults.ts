/** Routes for faults on purpose, where a cluster allows them. */

import { z } from "@hono/zod-openapi";
import { POINTS, type Point } from "../../../api/cluster/crash-points.js";
import { checkDamage, checkPlan } from "../../../validation/requests.js";
import { ok } from "../protocol/answers.js";
import { readObject } from "../protocol/request.js";
import { fromBody, type Route } from "../route.js";
import { BAD, DOWN, EMPTY, Id, json, NOT_JSON, NodePath, Problem } from "../schemas.js";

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

/** A call that needs no more than a node. */
function callOf(call: "pause" | "resume" | "restart", summary: string, done: object, responses = BAD): Route {
  return {
    operationId: call,
    method: "post",
    path: `/v1/nodes/{id}/${call}`,
    summary: `${summary} (requires --chaos)`,
    request: { params: NodePath, body: EMPTY },
    responses: { ...FAULT, ...responses },
    call,
    word: "chaos",
    answer: fromBody([], async (_, { cluster }, node) => {
      await cluster[call](node);
      return { node, ...done };
    }),
  };
}

export const faultRoutes: readonly Route[] = [
  callOf("pause", "Pause a node's process", { paused: true }, { ...BAD, ...DOWN }),
  callOf("resume", "Resume a paused node", { paused: false }, { ...BAD, ...DOWN }),
  {
    operationId: "damageLink",
    method: "post",
    path: "/v1/links",
    summary: "Cut, delay or restore the link between two nodes (requires --chaos)",
    request: { body: json(Damage, "The link and the fault to apply.") },
    responses: {
      200: json(z.object({ links: z.array(Damage) }), "All links that are now cut or delayed."),
      404: json(Problem, "The node does not exist, or the server was started without --chaos."),
      ...NOT_JSON,
      ...BAD,
    },
    call: "cut",
    word: "chaos",
    async answer(request, { cluster }) {
      const { between, cut, delayMs } = checkDamage(await readObject(request));
      if (cut !== undefined) await cluster.cut(...between, cut);
      if (delayMs !== undefined) await cluster.delay(...between, delayMs);
      return ok({ links: (await cluster.status()).links ?? [] });
    },
  },
  {
    operationId: "crash",
    method: "post",
    path: "/v1/nodes/{id}/crash",
    summary: "Crash a node, now or at a crash point (requires --chaos)",
    request: { params: NodePath, body: json(Plan, "When to crash. An empty object crashes the node immediately.") },
    responses: { ...FAULT, ...BAD },
    call: "crash",
    word: "chaos",
    async answer(request, { cluster }, node) {
      const plan = checkPlan(await readObject(request));
      await cluster.crash(node, plan);
      return ok({ node, crash: plan.at ?? "now" });
    },
  },
  callOf("restart", "Restart a node and wait until it is up", { state: "up" }),
];
