/** The route for committed changes: server-sent events whose ids are positions, so that a client that reconnects goes on. */

import { streamSSE } from "hono/streaming";
import type { StreamingApi } from "hono/utils/stream";
import type { ReturningCluster } from "../../../api/cluster/cluster.js";
import { AyesError, isTransient } from "../../../api/errors.js";
import type { ChangesPage, ChangesQuery, WatchOptions } from "../../../api/watches.js";
import { BEGIN } from "../../../encoding/positions.js";
import { Bounded } from "../../../support/bounded-map.js";
import { compact } from "../../../support/defined-properties.js";
import { Watcher } from "../../../transactions/watch.js";
import { noteStream } from "../http-traffic.js";
import { errorForClient } from "../incidents.js";
import { answerToError, eventBody } from "../protocol/answers.js";
import { handOver, pauseAfter, withShare } from "../protocol/counted-stream.js";
import { memoryLimit, type Share } from "../protocol/memory.js";
import { boundsIn, probeOf } from "../protocol/query-keys.js";
import { headerOf, type Request } from "../protocol/request.js";
import type { Input, Route } from "../route.js";
import * as s from "../schema.js";
import { EVENTS, KeyInQuery, KeyJson, READ_OPTIONS } from "./schemas.js";

/** After so much silence a comment shows that the connection is alive. */
const HEARTBEAT_MS = 15_000;

export const watchRoutes: readonly Route[] = [
  {
    operationId: "watch",
    summary: "Stream the committed changes of keys in order (server-sent events)",
    method: "get",
    path: "/v1/watch",
    query: s.partial({
      prefix: KeyInQuery,
      prefixJson: KeyJson,
      since: s.text("Start after this position. `begin` starts at the oldest retained change. Default: now."),
      replica: READ_OPTIONS.replica,
    }),
    headers: { "last-event-id": s.text("An alternative to `since`, which browsers send when they reconnect.") },
    responses: {
      200: EVENTS,
      410: "The changes after this position are no longer retained. Read the data again, then watch from the position of that read.",
    },
    answer: async (input, { cluster }) => eventsFrom(input.request, cluster, await watchIn(input, cluster)),
  },
];

/** The latest queries of each view. A page may have megabytes, so streams with the same query share it until it is collected. */
const sharedPages = new WeakMap<ReturningCluster, Bounded<WeakRef<Promise<EncodedPage>> | undefined>>();
const SHARED_QUERIES = 128;

function pageOf(cluster: ReturningCluster, query: ChangesQuery, isFirst = false): Promise<EncodedPage> {
  const { since } = query;
  const read = async (): Promise<EncodedPage> => encodedPage(await cluster.changes(query), isFirst ? undefined : since);
  if (since === undefined || since === BEGIN) return read();
  const pages = sharedPages.getOrInsertComputed(cluster, () => new Bounded(SHARED_QUERIES));
  const name = JSON.stringify(query);
  const known = pages.get(name)?.deref();
  if (known) return known;
  const page = read();
  const forget = (): void => pages.set(name, undefined);
  pages.set(name, new WeakRef(page));
  page.then(({ hasEvents }) => hasEvents || forget(), forget);
  return page;
}

/** The header of a browser that reconnects says where it was; that is newer than what its address says. */
async function watchIn({ request, query }: Input, cluster: ReturningCluster): Promise<WatchOptions> {
  const { since, replica } = query;
  const hasKey = probeOf(cluster, compact({ replica }));
  // A watch must open on a busy cluster too, and then follows the rule that an array is an array key.
  const { prefix } = await boundsIn(query, (bounds) => hasKey(bounds).catch(() => false));
  return compact({ prefix, replica, since: headerOf(request, "last-event-id") || since });
}

/** An `EventSource` gives up after any status but 200, so a stream that resumes waits for a busy cluster after it has opened. */
function firstPage(cluster: ReturningCluster, options: WatchOptions): Promise<EncodedPage> {
  const { since } = options;
  if (since === undefined) return pageOf(cluster, options);
  // With a position, the deadline is also how long the call waits for a change.
  return pageOf(cluster, { ...options, deadlineMs: 1 }, true).catch((error: unknown) => {
    if (error instanceof AyesError && isTransient(error.why, "minutes"))
      return encodedPage({ events: [], position: since });
    throw error;
  });
}

/** Bad input is an answer of its own. What goes wrong later is an event `error`, and the end. */
async function eventsFrom(request: Request, cluster: ReturningCluster, options: WatchOptions): Promise<Response> {
  const first = [await firstPage(cluster, options)];
  const since = options.since ?? first[0]?.position;
  const read = async (query: ChangesQuery): Promise<EncodedPage> => first.pop() ?? pageOf(cluster, query);
  return streamSSE(request, (stream) =>
    withShare(request, stream, async (share) => {
      const watch = new Watcher(compact({ ...options, since }), sender(stream, share, read));
      stream.onAbort(() => void watch.return());
      noteStream(request.env.incoming, () => void watch.return());
      const heart = setInterval(() => void stream.write(": nothing new\n\n"), HEARTBEAT_MS).unref();
      try {
        // The sender writes the events itself, so this returns only when the watch has ended.
        await watch.next();
      } catch (error) {
        await stream.writeSSE({ event: "error", data: JSON.stringify(answerToError(errorForClient(error)).body) });
      } finally {
        clearInterval(heart);
      }
    }),
  );
}

/** A slow client keeps its page for long, and decoded values can take ten times as much memory. */
type EncodedPage = { chunks: readonly Uint8Array[]; position: string; hasEvents: boolean };

function encodedPage({ events, position }: ChangesPage, since?: string): EncodedPage {
  const chunks = events.map((event) =>
    Buffer.from(`data: ${JSON.stringify(eventBody(event))}\nid: ${event.position}\n\n`),
  );
  // The id must also pass the changes of other keys, or it would fall out of the retained history.
  if (since === undefined || (events.length === 0 && position !== since))
    chunks.push(Buffer.from(`id: ${position}\n\n`));
  return { chunks, position, hasEvents: events.length > 0 };
}

/** Sends one page for each poll. A page that has no room is dropped, and the watch asks for it again from the same position. */
function sender(
  stream: StreamingApi,
  share: Share,
  read: (query: ChangesQuery) => Promise<EncodedPage>,
): (query: ChangesQuery) => Promise<ChangesPage> {
  let bytes = 0;
  return async (query) => {
    // To read a dropped page again before it has room would only take the processor from other clients.
    if (bytes > 0) await share.add(bytes).then(() => pauseAfter(bytes));
    let { chunks, position } = await read(query).finally(() => share.hold(0));
    bytes = chunks.reduce((sum, { length }) => sum + length, 0);
    if (!share.tryAdd(bytes)) throw memoryLimit();
    await handOver(stream, chunks);
    // The share no longer counts the page, so this stream must not keep it.
    chunks = [];
    share.hold(0);
    await pauseAfter(bytes);
    bytes = 0;
    return { events: [], position };
  };
}
