/** Routes that show how the cluster is: its nodes, their locks and their logs. */

import { ok } from "../protocol/answers.js";
import { numberOf } from "../protocol/request.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { Limit, NO_NODE, NodeName } from "./schemas.js";

const Records = s.list(s.openObject());
const Locks = s.named("Locks", s.object({ locks: Records }));
const Log = s.named("Log", s.object({ node: NodeName, records: Records }));
const Status = s.named("Status", s.openObject({ nodes: Records, inDoubt: Records }));
const quick = s.choice(
  ["true", "false"],
  "For polling: a slow node keeps its previous report, and has `unansweredMs`.",
);

export const statusRoutes: readonly Route[] = [
  {
    operationId: "readLocks",
    summary: "List locked keys",
    method: "get",
    path: "/v1/locks",
    responses: { 200: s.json(Locks, "The locks of each transaction on each running node.") },
    answer: async (_, { cluster }) => ok({ locks: await cluster.locks() }),
  },
  {
    operationId: "readLog",
    summary: "Read the latest records in a node's write-ahead log",
    method: "get",
    path: "/v1/nodes/{id}/log",
    query: s.partial({ limit: Limit }),
    responses: { 200: s.json(Log, "The records, oldest first."), ...NO_NODE },
    answer: async ({ subject: node, query }, { cluster }) =>
      ok({ node, records: await cluster.log(node, numberOf(query.limit) as number | undefined) }),
  },
  {
    operationId: "readStatus",
    summary: "Get the status of nodes and in-doubt transactions",
    method: "get",
    path: "/v1/status",
    query: s.partial({ quick }),
    ignoresUnknown: true,
    responses: { 200: s.json(Status, "The current status of the cluster.") },
    answer: async ({ query }, { cluster }) => ok(await cluster.status({ quick: query.quick === "true" })),
  },
];
