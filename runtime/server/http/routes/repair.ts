/** Routes for damaged stores: verify all nodes, and repair one. */

import { checkForce } from "../../../validation/requests.js";
import { ok } from "../protocol/answers.js";
import { readObject } from "../protocol/request.js";
import { fromBody, type Route } from "../route.js";

export const repairRoutes: readonly Route[] = [
  {
    operationId: "repair",
    method: "post",
    path: "/v1/nodes/{id}/repair",
    call: "repair",
    word: "repair",
    async answer(request, { cluster }, node) {
      return ok(await cluster.repair(node, { force: checkForce(await readObject(request)) }));
    },
  },
  {
    operationId: "verify",
    method: "post",
    path: "/v1/verify",
    call: "verify",
    word: "verify",
    answer: fromBody([], (_, { cluster }) => cluster.verify()),
  },
];
