/** Routes for how transactions come about: the latest ones, one of them, and what happens now as a stream of events. */

import { z } from "@hono/zod-openapi";
import { streamSSE } from "hono/streaming";
import type { TraceEvent, TraceQuery, Tracing } from "../../../api/cluster/tracing.js";
import { DEFAULT_ENTRIES, LIMITS } from "../../../api/limits.js";
import { compact } from "../../../support/defined-properties.js";
import { checkId } from "../../../validation/transactions.js";
import { noteStream } from "../http-traffic.js";
import { ok } from "../protocol/answers.js";
import { numberOf, queryOf, type Request } from "../protocol/request.js";
import { fromQuery, type Route } from "../route.js";
import { BAD, DOWN, IdPath, json, Key, media, Problem } from "../schemas.js";

/** Events are sent in batches, so that a page is not woken for each. */
const BATCH_MS = 100;
/** A slow reader misses events, so that they do not fill the memory. */
const BACKLOG_MOST = 5000;
const FIELDS = ["limit", "olderThanMs", "id", "key", "node", "outcome", "reason", "internal"];
const HEARTBEAT_MS = 15_000;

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

/** A running cluster has them, or the past of one. */
export type Traced = { tracing: Pick<Tracing, "traces" | "trace" | "observe"> };

export const traceRoutes: readonly Route<{ cluster: Traced }>[] = [
  {
    operationId: "traces",
    method: "get",
    path: "/v1/traces",
    summary: "List recent transaction traces",
    request: { query: Query },
    responses: {
      200: json(z.object({ traces: z.array(Summary) }), "The traces that match all filters, newest first."),
      ...BAD,
    },
    answer: async (request, { cluster }) => ok({ traces: await cluster.tracing.traces(traceQueryOf(request)) }),
  },
  {
    operationId: "trace",
    method: "get",
    path: "/v1/traces/{id}",
    summary: "Get the trace of a transaction",
    description: "A trace has the transaction's messages and log records, and the crashes of its nodes.",
    request: { params: IdPath },
    responses: {
      200: json(Trace, "The trace."),
      404: json(Problem, "There is no trace or log record of the transaction."),
      ...BAD,
      ...DOWN,
    },
    answer: fromQuery([], (_, { cluster }, id) => cluster.tracing.trace(checkId(id))),
  },
  {
    operationId: "live",
    method: "get",
    path: "/v1/live",
    summary: "Stream protocol steps and node state changes (server-sent events)",
    responses: {
      200: media("text/event-stream", z.string(), "Events, until the client disconnects."),
      ...BAD,
    },
    async answer(request, { cluster }) {
      queryOf(request, []);
      return liveEvents(request, cluster.tracing);
    },
  },
];

/** The cluster checks the query. */
function traceQueryOf(request: Request): TraceQuery {
  const { limit, olderThanMs, internal: word, ...texts } = queryOf(request, FIELDS);
  const internal = word === "true" || (word === "false" ? false : word);
  return {
    ...texts,
    ...compact({ limit: numberOf(limit), olderThanMs: numberOf(olderThanMs), internal }),
  } as TraceQuery;
}

/** Streams events until the reader leaves. `missed` tells how many were dropped because it was too slow. */
function liveEvents(request: Request, tracing: Pick<Tracing, "observe">): Response {
  let events: TraceEvent[] = [];
  let missed = 0;
  let isOver = false;
  // Throws for a token that may not see traces, so it comes before the stream has begun with status 200.
  const end = tracing.observe((event) => {
    if (events.length < BACKLOG_MOST) events.push(event);
    else missed += 1;
  });
  noteStream(request.env.incoming, () => {
    isOver = true;
  });
  return streamSSE(request, async (stream) => {
    stream.onAbort(end);
    const heart = setInterval(() => void stream.write(": alive\n\n"), HEARTBEAT_MS).unref();
    while (!stream.aborted && !isOver) {
      const [batch, lost] = [events, missed];
      [events, missed] = [[], 0];
      if (batch.length > 0) await stream.writeSSE({ data: JSON.stringify(batch) });
      if (lost > 0) await stream.writeSSE({ event: "missed", data: String(lost) });
      await stream.sleep(BATCH_MS);
    }
    clearInterval(heart);
    end();
  });
}
