/** Routes for validators: the rule by which a node votes. */

import { checkRule } from "../../../validation/validators.js";
import { ok } from "../protocol/answers.js";
import { readObject } from "../protocol/request.js";
import type { Route } from "../route.js";

export const validatorRoutes: readonly Route[] = [
  {
    operationId: "readValidator",
    method: "get",
    path: "/v1/nodes/{id}/validator",
    async answer(_, { cluster }, node) {
      return ok({ node, validator: await cluster.validator(node) });
    },
  },
  {
    operationId: "putValidator",
    method: "put",
    path: "/v1/nodes/{id}/validator",
    async answer(request, { cluster }, node) {
      return ok({ node, validator: await cluster.validate(node, checkRule(await readObject(request))) });
    },
  },
];
