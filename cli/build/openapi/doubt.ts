/** Describes the routes for in-doubt transactions. */

import { z } from "@hono/zod-openapi";
import { LIMITS } from "../../../runtime/api/limits.js";
import { BAD, Id, IdPath, json, Key, NOT_JSON, type Operations, Problem } from "./schemas.js";

const NodeName = z.string().meta({ example: "n2" });
const Outcome = z.enum(["committed", "aborted"]);
export const Forced = z
  .object({
    node: NodeName,
    outcome: Outcome,
    reason: z.string(),
    by: z.string(),
    at: z.number().describe("Milliseconds since the Unix epoch."),
    real: Outcome.optional().describe("The real outcome, if it differs from the heuristic decision."),
  })
  .openapi("Forced");
const Doubt = z
  .object({
    txn: Id,
    protocol: z.enum(["2pc", "3pc"]),
    state: z.enum(["undecided", "forced", "mismatch", "ending"]),
    ageMs: z.int(),
    waitingFor: z.array(NodeName),
    keys: z.array(Key),
    files: z.array(z.string()).optional(),
    stores: z
      .array(
        z.object({
          store: z.string(),
          txn: Id,
          scope: z.string(),
          since: z.number().describe("Milliseconds since the Unix epoch."),
          isHeld: z
            .boolean()
            .optional()
            .describe("Whether the process that prepared the transaction is still connected."),
          owner: z.string().optional(),
          locks: z.array(z.string()).optional(),
          problem: z.string().optional().describe("Why recovery cannot resolve the transaction at the moment."),
        }),
      )
      .optional()
      .describe("The databases and folders in which the transaction is still prepared."),
    readers: z.record(z.string(), z.int()).describe("The number of reads that the transaction blocks on each node."),
    logs: z.array(z.object({ node: NodeName, isUp: z.boolean(), proves: z.string() })),
    forced: z.array(Forced),
    objections: z
      .object({ commit: z.string(), abort: z.string() })
      .partial()
      .describe("Why an outcome cannot be forced. An outcome that is not listed can be forced."),
  })
  .openapi("Doubt");
const OrderBody = z
  .object({
    order: z
      .enum(["commit", "abort", "forget"])
      .describe("`commit` and `abort` make a heuristic decision. `forget` acknowledges one that was wrong."),
    reason: z
      .string()
      .max(LIMITS.reasonCharacters)
      .optional()
      .describe("Required for `commit` and `abort`. It is recorded in the logs."),
    nodes: z
      .array(NodeName)
      .optional()
      .describe("The nodes to force. Default: all running nodes that have prepared the transaction."),
    by: z.string().optional().describe("The operator's name. Default: the user that runs the server."),
  })
  .openapi("Order");

export const doubtOperations: Operations = {
  readDoubt: {
    summary: "List in-doubt transactions and heuristic decisions",
    responses: { 200: json(z.object({ doubts: z.array(Doubt) }), "The transactions, oldest first."), ...BAD },
  },
  resolveDoubt: {
    summary: "Resolve an in-doubt transaction",
    description:
      "Forces a commit or an abort (a heuristic decision), or acknowledges a heuristic decision that turned out to be wrong.",
    request: {
      params: IdPath,
      body: json(OrderBody, "The decision and its reason."),
    },
    responses: {
      200: json(
        z.union([Doubt, z.object({ txn: Id, nodes: z.array(NodeName) })]),
        "The state of the transaction afterwards.",
      ),
      404: json(Problem, "The transaction is not in doubt."),
      409: json(Problem, "The decision could contradict the log of a running node."),
      ...NOT_JSON,
      ...BAD,
    },
  },
};
