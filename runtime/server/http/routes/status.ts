/** Routes that show how the cluster is: its nodes, their locks and their logs. */

import { ok } from "../protocol/answers.js";
import { numberOf } from "../protocol/request.js";
import { fromQuery, type Route } from "../route.js";

export const statusRoutes: readonly Route[] = [
  {
    operationId: "readLocks",
    method: "get",
    path: "/v1/locks",
    answer: fromQuery([], async (_, { cluster }) => ({ locks: await cluster.locks() })),
  },
  {
    operationId: "readLog",
    method: "get",
    path: "/v1/nodes/{id}/log",
    answer: fromQuery(["limit"], async ({ limit }, { cluster }, node) => {
      return { node, records: await cluster.log(node, numberOf(limit) as number | undefined) };
    }),
  },
  {
    operationId: "readStatus",
    method: "get",
    path: "/v1/status",
    answer: async ({ req }, { cluster }) => ok(await cluster.status({ quick: req.query("quick") === "true" })),
  },
];
