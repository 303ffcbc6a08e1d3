/** Routes for constraints on the keys with a prefix. */

import { isDeepStrictEqual } from "node:util";
import type { ChangeOptions } from "../../../api/cluster/constraints.js";
import type { Key } from "../../../api/operations.js";
import {
  checkChangeOptions,
  checkConstraint,
  checkKinds,
  checkRequiredPrefix,
} from "../../../validation/constraints.js";
import { answerToResult } from "../protocol/answers.js";
import { boundsIn, namesOf } from "../protocol/query-keys.js";
import { numberOf, queryOf, readObject } from "../protocol/request.js";
import { fromQuery, type Route } from "../route.js";

const CHANGE_FIELDS = ["protocol", "deadlineMs"];

export const constraintRoutes: readonly Route[] = [
  {
    operationId: "readConstraints",
    method: "get",
    path: "/v1/constraints",
    answer: fromQuery([], async (_, { cluster }) => ({ constraints: await cluster.constraints() })),
  },
  {
    operationId: "putConstraint",
    method: "put",
    path: "/v1/constraints",
    input: "both",
    target: "created-or-replaced",
    async answer(request, { cluster }) {
      const options = changeOptionsOf(queryOf(request, CHANGE_FIELDS));
      const { prefix, rules } = checkConstraint(await readObject(request));
      return answerToResult(await cluster.constrain(prefix, rules, options));
    },
  },
  {
    operationId: "deleteConstraint",
    method: "delete",
    path: "/v1/constraints",
    async answer(request, { cluster }) {
      const query = queryOf(request, [...namesOf("prefix"), "kinds", ...CHANGE_FIELDS]);
      const { prefix } = await boundsIn(query, async (asked) =>
        (await cluster.constraints()).some((constraint) => isDeepStrictEqual(constraint.prefix, asked.prefix)),
      );
      const named = query.kinds === undefined ? undefined : checkKinds(query.kinds.split(","));
      checkRequiredPrefix(prefix);
      return answerToResult(await cluster.unconstrain(prefix as Key, named, changeOptionsOf(query)));
    },
  },
];

function changeOptionsOf({ protocol, deadlineMs }: Record<string, string>): ChangeOptions {
  return checkChangeOptions({ protocol, deadlineMs: numberOf(deadlineMs) });
}
