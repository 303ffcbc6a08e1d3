/** The route for recordings: one entry a line, from now until the client has enough. */

import { stream } from "hono/streaming";
import type { Cluster } from "../../../api/cluster/cluster.js";
import type { RecordingEntry } from "../../../api/cluster/recording.js";
import { lineOf } from "../../../engines/cluster/tracing/recording-format.js";
import { noteStream } from "../http-traffic.js";
import { type Request, readObject } from "../protocol/request.js";
import type { Route } from "../route.js";

const PAUSE_MS = 20;
/** After so much silence an empty line shows that the connection is alive. */
const HEARTBEAT_MS = 15_000;
/** A slow reader must not fill the memory: its recording ends. */
const BACKLOG_MOST = 128 * 1024 * 1024;

export const recordingRoutes: readonly Route[] = [
  {
    operationId: "record",
    method: "post",
    path: "/v1/recording",
    call: "record",
    word: "record",
    async answer(request, { cluster }) {
      await readObject(request, []);
      return linesOf(request, cluster);
    },
  },
];

function linesOf(request: Request, cluster: Cluster): Response {
  let lines: string[] = [];
  let size = 0;
  const take = (entry: RecordingEntry) => {
    const line = lineOf(entry);
    size += line.length;
    if (size <= BACKLOG_MOST) lines.push(line);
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
    while (!out.aborted && !isOver && size <= BACKLOG_MOST) {
      const batch = lines.join("");
      [lines, size] = [[], 0];
      const isLate = performance.now() - heardAt > HEARTBEAT_MS;
      if (batch || isLate) {
        await out.write(batch || "\n");
        heardAt = performance.now();
      }
      await out.sleep(PAUSE_MS);
    }
    end();
    const reason = "the client did not read the recording fast enough";
    const last = isOver ? "" : lineOf({ kind: "given-up", reason });
    if (!out.aborted) await out.write(lines.join("") + last);
  });
}
