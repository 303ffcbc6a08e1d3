/** Routes that show how the cluster is: its nodes, their locks and their logs. */

import { z } from "@hono/zod-openapi";
import { ok } from "../protocol/answers.js";
import { numberOf } from "../protocol/request.js";
import { fromQuery, type Route } from "../route.js";
import { Anything, BAD, DOWN, json, Limit, NO_NODE, NodePath } from "../schemas.js";

const Status = z
  .object({ nodes: z.array(Anything), inDoubt: z.array(Anything) })
  .catchall(z.any())
  .openapi("Status");
const Locks = z.object({ locks: z.array(Anything) }).openapi("Locks");
const Log = z.object({ node: z.string(), records: z.array(Anything) }).openapi("Log");

export const statusRoutes: readonly Route[] = [
  {
    operationId: "readLocks",
    method: "get",
    path: "/v1/locks",
    summary: "List locked keys",
    responses: { 200: json(Locks, "The locks of each transaction on each running node."), ...DOWN },
    answer: fromQuery([], async (_, { cluster }) => ({ locks: await cluster.locks() })),
  },
  {
    operationId: "readLog",
    method: "get",
    path: "/v1/nodes/{id}/log",
    summary: "Read the latest records in a node's write-ahead log",
    request: {
      params: NodePath,
      query: z.object({ limit: Limit }).partial(),
    },
    responses: { 200: json(Log, "The records, oldest first."), ...NO_NODE, ...BAD, ...DOWN },
    answer: fromQuery(["limit"], async ({ limit }, { cluster }, node) => {
      return { node, records: await cluster.log(node, numberOf(limit) as number | undefined) };
    }),
  },
  {
    operationId: "readStatus",
    method: "get",
    path: "/v1/status",
    summary: "Get the status of nodes and in-doubt transactions",
    responses: { 200: json(Status, "The current status of the cluster."), ...DOWN },
    answer: async (_, { cluster }) => ok(await cluster.status()),
  },
];
