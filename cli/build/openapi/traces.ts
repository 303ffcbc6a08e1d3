/** Describes the routes for traces. */

import { z } from "@hono/zod-openapi";
import { DEFAULT_ENTRIES, LIMITS } from "../../../runtime/api/limits.js";
import { Forced } from "./doubt.js";
import { BAD, DOWN, IdPath, json, Key, media, type Operations, Problem } from "./schemas.js";

const Step = z.object({
  node: z.string(),
  epoch: z.int(),
  turn: z.int(),
  at: z.number().describe("Milliseconds since the Unix epoch."),
  inputs: z.array(z.unknown()),
  records: z.array(z.object({ record: z.unknown(), forced: z.boolean() })),
  messages: z.array(z.object({ target: z.string(), body: z.unknown() })),
  flushed: z.boolean(),
  flushedAfterMs: z.number().optional().describe("The time from `at` until the step's records were on disk."),
  holdings: z.unknown().optional().describe("The node's locks and last log records, `before` and `after` the step."),
});
const Life = z.object({
  node: z.string(),
  epoch: z.int().optional(),
  at: z.number(),
  state: z.string(),
  reason: z.string().optional(),
});
const Trace = z
  .object({
    txn: z.string(),
    source: z
      .enum(["journal", "logs"])
      .describe("`logs` means that the transaction was not traced, so its messages are unknown."),
    nodes: z.array(z.string()),
    steps: z.array(Step),
    lives: z.array(Life),
    omitted: z.int().optional().describe("The number of steps that were dropped from the middle of a long trace."),
  })
  .openapi("Trace");
const Summary = z
  .object({
    txn: z.string(),
    title: z.string().optional().describe("What the transaction did, such as `put stock = 8`."),
    internal: z.boolean().optional().describe("True for a transaction that Ayes ran for itself."),
    protocol: z.enum(["2pc", "3pc"]),
    way: z
      .enum(["counted", "alone", "register", "store"])
      .optional()
      .describe("In two-phase commit: how the outcome was decided, if not by the coordinator alone."),
    coordinator: z.string().optional(),
    outcome: z.enum(["committed", "aborted", "undecided"]),
    why: z.unknown().optional(),
    keys: z.array(Key),
    files: z.array(z.string()).optional(),
    nodes: z.array(z.string()),
    startedAt: z.number(),
    forced: z.array(Forced).optional(),
    tookMs: z.number().optional(),
    messages: z.int(),
    forcedWrites: z.int(),
  })
  .openapi("TraceSummary");
const Query = z
  .object({
    limit: z.int().min(0).max(LIMITS.traces).describe(`The maximum number of traces. Default: ${DEFAULT_ENTRIES}.`),
    id: z.string().describe("A substring of the transaction id."),
    key: z.string().describe("A substring of a key or file path."),
    node: z.string().describe("A node that took part in the transaction."),
    outcome: z.enum(["committed", "aborted", "undecided"]),
    reason: z.string().describe("A substring of the reason for an abort."),
    olderThanMs: z.int(),
    internal: z.boolean().describe("Whether to include heartbeats, claims and expiries. Default: true."),
  })
  .partial();

export const traceOperations: Operations = {
  traces: {
    summary: "List recent transaction traces",
    request: { query: Query },
    responses: {
      200: json(z.object({ traces: z.array(Summary) }), "The traces that match all filters, newest first."),
      ...BAD,
    },
  },
  trace: {
    summary: "Get the trace of a transaction",
    description: "A trace has the transaction's messages and log records, and the crashes of its nodes.",
    request: { params: IdPath },
    responses: {
      200: json(Trace, "The trace."),
      404: json(Problem, "There is no trace or log record of the transaction."),
      ...BAD,
      ...DOWN,
    },
  },
  live: {
    summary: "Stream protocol steps and node state changes (server-sent events)",
    responses: {
      200: media("text/event-stream", z.string(), "Events, until the client disconnects."),
      ...BAD,
    },
  },
};
