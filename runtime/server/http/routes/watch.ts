/** The route for committed changes: server-sent events whose ids are positions, so that a client that reconnects goes on. */

import { streamSSE } from "hono/streaming";
import type { Cluster } from "../../../api/cluster/cluster.js";
import { AyesError, isTransient } from "../../../api/errors.js";
import type { ChangesPage, WatchEvent, WatchOptions } from "../../../api/watches.js";
import { compact } from "../../../support/defined-properties.js";
import { Watcher } from "../../../transactions/watch.js";
import { noteStream } from "../http-traffic.js";
import { errorForClient } from "../incidents.js";
import { answerToError, eventBody } from "../protocol/answers.js";
import { boundsIn, namesOf, probeOf } from "../protocol/query-keys.js";
import { queryOf, type Request } from "../protocol/request.js";
import type { Route } from "../route.js";

/** After so much silence a comment shows that the connection is alive. */
const HEARTBEAT_MS = 15_000;

export const watchRoutes: readonly Route[] = [
  {
    operationId: "watch",
    method: "get",
    path: "/v1/watch",
    answer: async (request, { cluster }) => eventsFrom(request, cluster, await watchIn(request, cluster)),
  },
];

/** Events as they are sent. All who watch the same get the same event, which may have megabytes. */
const sent = new WeakMap<WatchEvent, Uint8Array>();

function encoded(event: WatchEvent): Uint8Array {
  const known = sent.get(event);
  if (known) return known;
  const bytes = Buffer.from(`data: ${JSON.stringify(eventBody(event))}\nid: ${event.position}\n\n`);
  sent.set(event, bytes);
  return bytes;
}

/** The header of a browser that reconnects says where it was; that is newer than what its address says. */
async function watchIn(request: Request, cluster: Cluster): Promise<WatchOptions> {
  const query = queryOf(request, [...namesOf("prefix"), "since", "replica"]);
  const { since, replica } = query;
  const hasKey = probeOf(cluster, compact({ replica }));
  // A watch must open on a busy cluster too, and then follows the rule that an array is an array key.
  const { prefix } = await boundsIn(query, (bounds) => hasKey(bounds).catch(() => false));
  return compact({ prefix, replica, since: request.req.header("last-event-id") || since });
}

/** An `EventSource` gives up after any status but 200, so a stream that resumes waits for a busy cluster after it has opened. */
function firstPage(cluster: Cluster, options: WatchOptions): Promise<ChangesPage> {
  const { since } = options;
  if (since === undefined) return cluster.changes(options);
  // With a position, the deadline is also how long the call waits for a change.
  return cluster.changes({ ...options, deadlineMs: 1 }).catch((error: unknown) => {
    if (error instanceof AyesError && isTransient(error.why, "minutes")) return { events: [], position: since };
    throw error;
  });
}

/** Bad input is an answer of its own. What goes wrong later is an event `error`, and the end. */
async function eventsFrom(request: Request, cluster: Cluster, options: WatchOptions): Promise<Response> {
  const { events, position } = await firstPage(cluster, options);
  return streamSSE(request, async (stream) => {
    const watch = new Watcher({ ...options, since: position }, async (query) => {
      const page = await cluster.changes(query);
      // The id must also pass the changes of other keys, or it would fall out of the retained history.
      if (page.events.length === 0 && page.position !== query.since) await stream.write(`id: ${page.position}\n\n`);
      return page;
    });
    stream.onAbort(() => void watch.return());
    noteStream(request.env.incoming, () => void watch.return());
    const heart = setInterval(() => void stream.write(": nothing new\n\n"), HEARTBEAT_MS).unref();
    const tell = (event: WatchEvent) => stream.write(encoded(event));
    try {
      for (const event of events) await tell(event);
      // A client that is cut off before the first event goes on from here.
      await stream.write(`id: ${position}\n\n`);
      for await (const event of watch) await tell(event);
    } catch (error) {
      await stream.writeSSE({ event: "error", data: JSON.stringify(answerToError(errorForClient(error)).body) });
    } finally {
      clearInterval(heart);
      await watch.return();
    }
  });
}
