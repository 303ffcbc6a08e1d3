/** Routes for how transactions come about: the latest ones, one of them, and what happens now as a stream of events. */

import { streamSSE } from "hono/streaming";
import type { TraceEvent, TraceQuery, Tracing } from "../../../api/cluster/tracing.js";
import { DEFAULT_ENTRIES, LIMITS } from "../../../api/limits.js";
import { compact } from "../../../support/defined-properties.js";
import { heapBytesOf } from "../../../support/heap-size.js";
import { checkId } from "../../../validation/transactions.js";
import { noteStream } from "../http-traffic.js";
import { ok } from "../protocol/answers.js";
import { handOver, shareOf } from "../protocol/counted-stream.js";
import { numberOf, type Query, type Request } from "../protocol/request.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { Forced } from "./doubt.js";
import { EVENTS, Id, Key, NodeName, Time } from "./schemas.js";

/** Events are sent in batches, so that a page is not woken for each. */
const BATCH_MS = 100;
/** A slow reader misses events, so that they do not fill the memory. */
const BACKLOG_BYTES = 4 * 2 ** 20;
const HEARTBEAT_MS = 15_000;

/** A running cluster has them, or the past of one. */
export type Traced = { tracing: Pick<Tracing, "traces" | "trace" | "observe"> };

const Step = s.object(
  {
    node: NodeName,
    epoch: s.integer(),
    turn: s.integer(),
    at: Time,
    inputs: s.list(s.ANY),
    records: s.list(s.object({ record: s.ANY, forced: s.flag() })),
    messages: s.list(s.object({ target: s.text(), body: s.ANY })),
    flushed: s.flag(),
  },
  {
    flushedAfterMs: s.number("The time from `at` until the step's records were on disk."),
    holdings: s.described(s.ANY, "The node's locks and last log records, `before` and `after` the step."),
  },
);
const Life = s.object({ node: NodeName, at: Time, state: s.text() }, { epoch: s.integer(), reason: s.text() });
const source = s.choice(
  ["journal", "logs"],
  "`logs` means that the transaction was not traced, so its messages are unknown.",
);
const Trace = s.object(
  { txn: Id, source, nodes: s.list(NodeName), steps: s.list(Step), lives: s.list(Life) },
  { omitted: s.integer("The number of steps that were dropped from the middle of a long trace.") },
);
const outcome = s.choice(["committed", "aborted", "undecided"]);
const Summary = s.object(
  {
    txn: Id,
    protocol: s.choice(["2pc", "3pc"]),
    outcome,
    keys: s.list(Key),
    nodes: s.list(NodeName),
    startedAt: Time,
    messages: s.integer(),
    forcedWrites: s.integer(),
  },
  {
    title: s.text("What the transaction did, such as `put stock = 8`."),
    internal: s.flag("True for a transaction that Ayes ran for itself."),
    way: s.choice(
      ["counted", "alone", "register", "store"],
      "In two-phase commit: how the outcome was decided, if not by the coordinator alone.",
    ),
    coordinator: NodeName,
    why: s.ANY,
    files: s.list(s.text()),
    forced: s.list(Forced),
    tookMs: s.number(),
  },
);
const Summaries = s.object({ traces: s.list(s.named("TraceSummary", Summary)) });

export const traceRoutes: readonly Route<{ cluster: Traced }>[] = [
  {
    operationId: "traces",
    summary: "List recent transaction traces",
    method: "get",
    path: "/v1/traces",
    query: s.partial({
      limit: s.integer(`The maximum number of traces. Default: ${DEFAULT_ENTRIES}.`, 0, LIMITS.traces),
      olderThanMs: s.integer(),
      id: s.text("A substring of the transaction id."),
      key: s.text("A substring of a key or file path."),
      node: s.text("A node that took part in the transaction."),
      outcome,
      reason: s.text("A substring of the reason for an abort."),
      internal: s.flag("Whether to include heartbeats, claims and expiries. Default: true."),
    }),
    responses: { 200: s.json(Summaries, "The traces that match all filters, newest first.") },
    answer: async ({ query }, { cluster }) => ok({ traces: await cluster.tracing.traces(traceQueryOf(query)) }),
  },
  {
    operationId: "trace",
    summary: "Get the trace of a transaction",
    method: "get",
    path: "/v1/traces/{id}",
    responses: {
      200: s.json(s.named("Trace", Trace), "The transaction's messages and log records, and the crashes of its nodes."),
      404: "There is no trace or log record of the transaction.",
    },
    answer: async ({ subject }, { cluster }) => ok(await cluster.tracing.trace(checkId(subject))),
  },
  {
    operationId: "live",
    summary: "Stream protocol steps and node state changes (server-sent events)",
    method: "get",
    path: "/v1/live",
    responses: { 200: EVENTS },
    answer: ({ request }, { cluster }) => liveEvents(request, cluster.tracing),
  },
];

/** The cluster checks the query. */
function traceQueryOf({ limit, olderThanMs, internal: word, ...texts }: Query): TraceQuery {
  const internal = word === "true" || (word === "false" ? false : word);
  return {
    ...texts,
    ...compact({ limit: numberOf(limit), olderThanMs: numberOf(olderThanMs), internal }),
  } as TraceQuery;
}

/** Streams events until the reader leaves. `missed` tells how many were dropped because it was too slow. */
function liveEvents(request: Request, tracing: Pick<Tracing, "observe">): Response {
  const events: TraceEvent[] = [];
  let bytes = 0;
  let missed = 0;
  let isOver = false;
  const share = shareOf(request);
  // Throws for a token that may not see traces, so it comes before the stream has begun with status 200.
  const end = tracing.observe((event) => {
    const size = bytes < BACKLOG_BYTES ? heapBytesOf(event) : undefined;
    if (size === undefined || !share.tryAdd(size)) missed += 1;
    else {
      events.push(event);
      bytes += size;
    }
  });
  noteStream(request.env.incoming, () => {
    isOver = true;
  });
  return streamSSE(request, async (stream) => {
    stream.onAbort(end);
    const heart = setInterval(() => void stream.write(": alive\n\n"), HEARTBEAT_MS).unref();
    while (!stream.aborted && !isOver) {
      const [size, lost] = [bytes, missed];
      [bytes, missed] = [0, 0];
      if (events.length > 0) await handOver(stream, [Buffer.from(`data: ${JSON.stringify(events.splice(0))}\n\n`)]);
      share.remove(size);
      if (lost > 0) await stream.writeSSE({ event: "missed", data: String(lost) });
      await stream.sleep(BATCH_MS);
    }
    clearInterval(heart);
    end();
    share.end();
  });
}
