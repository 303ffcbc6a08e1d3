/** Routes for going through the protocol by hand: what is held, on and off, and letting one go. */

import { checkFlag } from "../../../validation/requests.js";
import { requireFields } from "../../../validation/transactions.js";
import { fromBody, fromQuery, type Route } from "../route.js";

export const steppingRoutes: readonly Route[] = [
  {
    operationId: "readHeld",
    method: "get",
    path: "/v1/step",
    call: "held",
    answer: fromQuery([], (_, { cluster }) => cluster.held()),
  },
  {
    operationId: "step",
    method: "put",
    path: "/v1/step",
    call: "step",
    word: "chaos",
    answer: fromBody(["on", "txn"], ({ on, ...plan }, { cluster }) =>
      cluster.step(checkFlag(on, "on") ? plan : requireOff(plan)),
    ),
  },
  {
    operationId: "release",
    method: "post",
    path: "/v1/step",
    call: "release",
    word: "chaos",
    answer: fromBody(["release"], async ({ release }, { cluster }) => {
      const released = await cluster.release(release as number | "next");
      return { released: released ?? null, ...(await cluster.held()) };
    }),
  },
];

function requireOff(plan: object): "off" {
  requireFields({ ...plan }, [], "a body that turns stepping off");
  return "off";
}
