/** Routes for how transactions come about: the latest ones, one of them, and what happens now as a stream of events. */

import { streamSSE } from "hono/streaming";
import type { TraceEvent, TraceQuery, Tracing } from "../../../api/cluster/tracing.js";
import { compact } from "../../../support/defined-properties.js";
import { heapBytesOf } from "../../../support/heap-size.js";
import { checkId } from "../../../validation/transactions.js";
import { noteStream } from "../http-traffic.js";
import { ok } from "../protocol/answers.js";
import { handOver, shareOf } from "../protocol/counted-stream.js";
import { numberOf, queryOf, type Request } from "../protocol/request.js";
import { fromQuery, type Route } from "../route.js";

/** Events are sent in batches, so that a page is not woken for each. */
const BATCH_MS = 100;
/** A slow reader misses events, so that they do not fill the memory. */
const BACKLOG_BYTES = 4 * 2 ** 20;
const FIELDS = ["limit", "olderThanMs", "id", "key", "node", "outcome", "reason", "internal"];
const HEARTBEAT_MS = 15_000;

/** A running cluster has them, or the past of one. */
export type Traced = { tracing: Pick<Tracing, "traces" | "trace" | "observe"> };

export const traceRoutes: readonly Route<{ cluster: Traced }>[] = [
  {
    operationId: "traces",
    method: "get",
    path: "/v1/traces",
    answer: async (request, { cluster }) => ok({ traces: await cluster.tracing.traces(traceQueryOf(request)) }),
  },
  {
    operationId: "trace",
    method: "get",
    path: "/v1/traces/{id}",
    answer: fromQuery([], (_, { cluster }, id) => cluster.tracing.trace(checkId(id))),
  },
  {
    operationId: "live",
    method: "get",
    path: "/v1/live",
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
