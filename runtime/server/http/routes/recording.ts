/** The route for recordings: one entry a line, from now until the client has enough. */

import { stream } from "hono/streaming";
import type { ReturningCluster } from "../../../api/cluster/cluster.js";
import type { RecordingEntry } from "../../../api/cluster/recording.js";
import { lineOf } from "../../../cluster/tracing/recording-format.js";
import { noteStream } from "../http-traffic.js";
import { handOver, shareOf } from "../protocol/counted-stream.js";
import type { Request } from "../protocol/request.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { EMPTY } from "./schemas.js";

const PAUSE_MS = 20;
/** After so much silence an empty line shows that the connection is alive. */
const HEARTBEAT_MS = 15_000;

export const recordingRoutes: readonly Route[] = [
  {
    operationId: "record",
    summary: "Stream a recording for `ayes replay`",
    description: "The recording begins with the current state of each node. Recording slows the cluster down.",
    method: "post",
    path: "/v1/recording",
    call: "record",
    word: "record",
    body: EMPTY,
    responses: { 200: s.media("application/x-ndjson", s.ANY, "JSON lines, until the client disconnects.") },
    answer: ({ request }, { cluster }) => linesOf(request, cluster),
  },
];

function linesOf(request: Request, cluster: ReturningCluster): Response {
  const lines: string[] = [];
  const share = shareOf(request);
  // A recording must have no gap, so it ends when its backlog has no room.
  let hasRoom = true;
  const take = (entry: RecordingEntry) => {
    const line = lineOf(entry);
    hasRoom &&= share.tryQueue(line.length);
    if (hasRoom) lines.push(line);
  };
  // Throws before anything is sent, so that a refusal gets a status of its own.
  const end = cluster.tracing.record(take);
  let isOver = false;
  noteStream(request.env.incoming, () => {
    isOver = true;
  });
  request.header("content-type", "application/x-ndjson");
  request.header("cache-control", "no-store");
  return stream(request, async (out) => {
    out.onAbort(end);
    let heardAt = performance.now();
    while (!out.aborted && !isOver && hasRoom) {
      const batch = lines.splice(0).join("");
      const isLate = performance.now() - heardAt > HEARTBEAT_MS;
      if (batch || isLate) {
        await handOver(out, [Buffer.from(batch || "\n")]);
        share.remove(batch.length);
        heardAt = performance.now();
      }
      await out.sleep(PAUSE_MS);
    }
    end();
    const reason = "the client did not read the recording fast enough, or the server had no memory left for it";
    const last = isOver ? "" : lineOf({ kind: "given-up", reason });
    if (!out.aborted) await handOver(out, [Buffer.from(lines.splice(0).join("") + last)]);
    share.end();
  });
}
