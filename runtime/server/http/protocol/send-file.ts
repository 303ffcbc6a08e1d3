/** Sends the bytes of a file, as fast as the client reads them. An answer that fails is visibly cut off. */

import { ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import type { HttpBindings } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import type { FileTraffic, OpenFile } from "../../../api/files.js";
import { CHUNK_BYTES } from "../../../encoding/file-contents.js";
import { type ReadTraffic, readingOf } from "../../../transactions/files/reading.js";
import { Share } from "./memory.js";
import type { Representation } from "./representation.js";

const LISTENERS_MOST = 30;

type Outgoing = HttpBindings["outgoing"];

/**
 * Sends the file and closes it in any case. Rejects when its first bytes are damaged at every replica. Later errors cut the
 * connection, so that a part cannot be taken for the whole; so does a client that reads nothing for `patienceMs`.
 */
export async function sendFile(
  { outgoing }: HttpBindings,
  traffic: FileTraffic,
  file: OpenFile,
  { status, headers, start, end }: Representation,
  patienceMs: number,
): Promise<Response> {
  // `app.dashboard()` has no connection to write to, so the application's server sends the body.
  if (!(outgoing instanceof ServerResponse)) {
    const pieces = (await readingOf(traffic, file, { start, end }))[Symbol.asyncIterator]();
    return new Response(streamOf(await startedPieces(pieces), pieces), { status, headers });
  }
  const share = new Share(outgoing);
  const reading = await readingOf(countingPieces(traffic, file, share), file, { start, end });
  outgoing.once("close", () => share.end());
  try {
    await sendPieces(outgoing, { status, headers }, releasingPieces(reading, share), patienceMs);
  } finally {
    share.end();
    await reading.close();
  }
  return RESPONSE_ALREADY_SENT;
}

/** Reads a piece only when it has room. They wait in order, so that pieces that are read ahead cannot take the room of the next one. */
function countingPieces(traffic: FileTraffic, { size }: OpenFile, share: Share): ReadTraffic {
  let turn = Promise.resolve();
  const readFile = (id: string, position: number): Promise<Uint8Array> => {
    // This is the heartbeat of the reader.
    if (position >= size) return traffic.readFile(id, position);
    turn = turn.then(() => share.add(Math.min(CHUNK_BYTES - (position % CHUNK_BYTES), size - position)));
    return turn.then(() => traffic.readFile(id, position));
  };
  return { readFile, closeFile: (id) => traffic.closeFile(id) };
}

/** A piece that the connection has taken counts as its unread bytes. */
async function* releasingPieces(pieces: AsyncIterable<Uint8Array>, share: Share): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) {
    share.remove(piece.length);
    yield piece;
  }
}

function streamOf(pieces: AsyncIterator<Uint8Array>, source: AsyncIterator<Uint8Array>): ReadableStream<Uint8Array> {
  return new ReadableStream({
    pull: (stream) => pieces.next().then(({ done, value }) => (done ? stream.close() : stream.enqueue(value))),
    cancel: async () => void (await source.return?.()),
  });
}

/** Rejects if the first piece fails, before anything is sent. Otherwise resolves when all is sent, or the client is lost. */
export async function sendPieces(
  outgoing: Outgoing,
  { status, headers }: Pick<Representation, "status" | "headers">,
  pieces: AsyncIterator<Uint8Array>,
  patienceMs: number,
): Promise<void> {
  const started = await startedPieces(pieces);
  outgoing.writeHead(status, headers);
  outgoing.setTimeout(patienceMs);
  // Several parts of the server listen for the end of an answer, and a pipeline adds five listeners.
  outgoing.setMaxListeners(LISTENERS_MOST);
  // After an error the connection is closed, and no answer is possible.
  await pipeline(started, outgoing).catch(() => undefined);
}

/** Waits for the first piece, and does not keep it once it has been taken. */
async function startedPieces(pieces: AsyncIterator<Uint8Array>): Promise<AsyncGenerator<Uint8Array>> {
  let next = await pieces.next();
  return (async function* () {
    for (; !next.done; next = await pieces.next()) yield next.value;
  })();
}
