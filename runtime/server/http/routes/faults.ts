/** Routes for faults on purpose, where a cluster allows them, and for the restart of a node. */

import { checkDamage, checkPlan } from "../../../validation/requests.js";
import { ok } from "../protocol/answers.js";
import { readObject } from "../protocol/request.js";
import { fromBody, type Route } from "../route.js";

/** A call that needs no more than a node. */
function callOf(call: "pause" | "resume", done: object): Route {
  return {
    operationId: call,
    method: "post",
    path: `/v1/nodes/{id}/${call}`,
    call,
    word: "chaos",
    answer: fromBody([], async (_, { cluster }, node) => {
      await cluster[call](node);
      return { node, ...done };
    }),
  };
}

export const faultRoutes: readonly Route[] = [
  callOf("pause", { paused: true }),
  callOf("resume", { paused: false }),
  {
    operationId: "damageLink",
    method: "post",
    path: "/v1/links",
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
    call: "crash",
    word: "chaos",
    async answer(request, { cluster }, node) {
      const plan = checkPlan(await readObject(request));
      await cluster.crash(node, plan);
      return ok({ node, crash: plan.at ?? "now" });
    },
  },
  {
    operationId: "restart",
    method: "post",
    path: "/v1/nodes/{id}/restart",
    call: "restart",
    // A restart needs no --chaos, but the manual lets clients send this word.
    word: "chaos",
    answer: fromBody([], async (_, { cluster }, node) => {
      const epoch = async () => (await cluster.status()).nodes.find(({ id }) => id === node)?.epoch;
      const before = await epoch();
      await cluster.restart(node);
      return { node, state: "up", restarted: (await epoch()) !== before };
    }),
  },
];
