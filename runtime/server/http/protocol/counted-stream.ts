/** Counts what a streamed response keeps for its client against the server's memory budget. */

import { ServerResponse } from "node:http";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { StreamingApi } from "hono/utils/stream";
import { Semaphore } from "../../../async/semaphore.js";
import { HEAVY_BYTES, Share } from "./memory.js";
import type { Request } from "./request.js";

const NOTHING = new Uint8Array(0);
const turns = new Semaphore(1);

/** `app.dashboard()` has no connection that it could close, so its stalled streams would keep their room for ever. They take none. */
export function shareOf({ env }: Request): Share {
  return new Share(env.outgoing, env.outgoing instanceof ServerResponse);
}

/** Runs `work` with a share of the budget, which ends with the stream. */
export async function withShare(
  request: Request,
  stream: StreamingApi,
  work: (share: Share) => Promise<void>,
): Promise<void> {
  const share = shareOf(request);
  stream.onAbort(() => share.end());
  await work(share).finally(() => share.end());
}

/** Resolves when the connection has taken over the chunks. From then on, they count as its unread bytes. */
export async function handOver(stream: StreamingApi, chunks: readonly Uint8Array[]): Promise<void> {
  for (const chunk of chunks) await stream.write(chunk);
  // A write resolves as soon as its chunk is in the stream's queue, which has one place.
  await stream.write(NOTHING);
}

/**
 * Call this between two pages. A socket takes megabytes without a pause, so the streams with large pages take turns, one in each turn of
 * the event loop. Otherwise they would keep the server from all other requests.
 */
export function pauseAfter(bytes: number): Promise<void> | undefined {
  return bytes > HEAVY_BYTES ? turns.run(() => nextTurn()) : undefined;
}
