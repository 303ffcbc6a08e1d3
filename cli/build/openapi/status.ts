/** Describes the routes for the status. */

import { z } from "@hono/zod-openapi";
import { Anything, BAD, DOWN, json, Limit, NO_NODE, NodePath, type Operations } from "./schemas.js";

const Status = z
  .object({ nodes: z.array(Anything), inDoubt: z.array(Anything) })
  .catchall(z.any())
  .openapi("Status");
const Quick = z
  .enum(["true", "false"])
  .describe("For polling: a slow node keeps its previous report, and has `unansweredMs`.");
const Locks = z.object({ locks: z.array(Anything) }).openapi("Locks");
const Log = z.object({ node: z.string(), records: z.array(Anything) }).openapi("Log");

const EngineStatus = z.object({ engine: z.enum(["sql", "etcd"]), name: z.string() }).openapi("EngineStatus");

export const statusOperations: Operations = {
  readLocks: {
    summary: "List locked keys",
    responses: { 200: json(Locks, "The locks of each transaction on each running node."), ...DOWN },
  },
  readLog: {
    summary: "Read the latest records in a node's write-ahead log",
    request: {
      params: NodePath,
      query: z.object({ limit: Limit }).partial(),
    },
    responses: { 200: json(Log, "The records, oldest first."), ...NO_NODE, ...BAD, ...DOWN },
  },
  readStatus: {
    summary: "Get the status of nodes and in-doubt transactions",
    request: { query: z.object({ quick: Quick }).partial() },
    responses: { 200: json(Status, "The current status of the cluster."), ...DOWN },
  },
  readEngineStatus: {
    summary: "Get the kind and the name of the engine",
    responses: { 200: json(EngineStatus, "The engine, which is not contacted for this.") },
  },
};
