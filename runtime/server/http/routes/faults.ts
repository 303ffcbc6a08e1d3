/** Routes for faults on purpose, where a cluster allows them, and for the restart of a node. */

import { POINTS } from "../../../api/cluster/crash-points.js";
import { checkDamage, checkPlan } from "../../../validation/requests.js";
import { ok } from "../protocol/answers.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { EMPTY, Id, NO_NODE, NodeName } from "./schemas.js";

const Plan = s.partial({
  at: s.choice(Object.keys(POINTS), "The crash point. Without it, the node crashes immediately."),
  targets: s.list(NodeName),
  txn: Id,
  hit: s.integer(undefined, 1),
  restart: s.flag(),
});
const between = { ...s.list(NodeName, "The two nodes at the ends of the link.", 2), minItems: 2 };
const Damage = s.named("Damage", s.object({ between }, { cut: s.flag(), delayMs: s.integer(undefined, 0, 60_000) }));
const Restarted = s.object({ node: NodeName, state: s.choice(["up"]), restarted: s.flag() });
const FAULT = {
  200: s.json(s.openObject({ node: NodeName }), "The request was carried out."),
  404: "The node does not exist, or the server was started without --chaos.",
};

/** A call that needs no more than a node. */
function callOf(call: "pause" | "resume", summary: string): Route {
  return {
    operationId: call,
    summary,
    method: "post",
    path: `/v1/nodes/{id}/${call}`,
    call,
    word: "chaos",
    body: EMPTY,
    responses: FAULT,
    async answer({ subject: node }, { cluster }) {
      await cluster[call](node);
      return ok({ node, paused: call === "pause" });
    },
  };
}

export const faultRoutes: readonly Route[] = [
  callOf("pause", "Pause a node's process (requires --chaos)"),
  callOf("resume", "Resume a paused node (requires --chaos)"),
  {
    operationId: "damageLink",
    summary: "Cut, delay or restore the link between two nodes (requires --chaos)",
    method: "post",
    path: "/v1/links",
    call: "cut",
    word: "chaos",
    body: Damage,
    responses: { ...FAULT, 200: s.json(s.object({ links: s.list(Damage) }), "All links that are now cut or delayed.") },
    async answer({ body }, { cluster }) {
      const { between, cut, delayMs } = checkDamage(body);
      if (cut !== undefined) await cluster.cut(...between, cut);
      if (delayMs !== undefined) await cluster.delay(...between, delayMs);
      return ok({ links: (await cluster.status()).links ?? [] });
    },
  },
  {
    operationId: "crash",
    summary: "Crash a node, now or at a crash point (requires --chaos)",
    method: "post",
    path: "/v1/nodes/{id}/crash",
    call: "crash",
    word: "chaos",
    body: s.named("CrashPlan", Plan),
    checksFields: true,
    responses: FAULT,
    async answer({ subject: node, body }, { cluster }) {
      const plan = checkPlan(body);
      await cluster.crash(node, plan);
      return ok({ node, crash: plan.at ?? "now" });
    },
  },
  {
    operationId: "restart",
    summary: "Restart a node that is down or does not respond, and wait until it is up",
    method: "post",
    path: "/v1/nodes/{id}/restart",
    call: "restart",
    // A restart needs no --chaos, but the manual lets clients send this word.
    word: "chaos",
    body: EMPTY,
    responses: {
      200: s.json(Restarted, "The node is up. A node that responds keeps running, and `restarted` is false."),
      ...NO_NODE,
    },
    async answer({ subject: node }, { cluster }) {
      const epoch = async () => (await cluster.status()).nodes.find(({ id }) => id === node)?.epoch;
      const before = await epoch();
      await cluster.restart(node);
      return ok({ node, state: "up", restarted: (await epoch()) !== before });
    },
  },
];
