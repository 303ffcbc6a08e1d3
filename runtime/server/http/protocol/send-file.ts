/** Sends the bytes of a file, as fast as the client reads them. An answer that fails is visibly cut off. */

import { ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import type { HttpBindings } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import type { FileTraffic, OpenFile } from "../../../api/files.js";
import { readingOf } from "../../../transactions/files/reading.js";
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
  const reading = await readingOf(traffic, file, { start, end });
  const pieces = reading[Symbol.asyncIterator]();
  const first = await pieces.next();
  // `app.dashboard()` has no connection to write to, so the application's server sends the body.
  if (!(outgoing instanceof ServerResponse)) return new Response(streamOf(first, pieces), { status, headers });
  try {
    outgoing.writeHead(status, headers);
    await sendPieces(outgoing, first, pieces, patienceMs);
  } finally {
    await reading.close();
  }
  return RESPONSE_ALREADY_SENT;
}

function streamOf(first: IteratorResult<Uint8Array>, rest: AsyncIterator<Uint8Array>): ReadableStream<Uint8Array> {
  const pieces = startingWith(first, rest);
  return new ReadableStream({
    pull: (stream) => pieces.next().then(({ done, value }) => (done ? stream.close() : stream.enqueue(value))),
    cancel: async () => void (await rest.return?.()),
  });
}

/** The first piece is there already. Resolves when all is sent, or the client is lost. */
export async function sendPieces(
  outgoing: Outgoing,
  first: IteratorResult<Uint8Array>,
  rest: AsyncIterator<Uint8Array>,
  patienceMs: number,
): Promise<void> {
  outgoing.setTimeout(patienceMs);
  // Several parts of the server listen for the end of an answer, and a pipeline adds five listeners.
  outgoing.setMaxListeners(LISTENERS_MOST);
  // After an error the connection is closed, and no answer is possible.
  await pipeline(startingWith(first, rest), outgoing).catch(() => undefined);
}

async function* startingWith(
  first: IteratorResult<Uint8Array>,
  rest: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  if (!first.done) yield first.value;
  for (let next = await rest.next(); !next.done; next = await rest.next()) yield next.value;
}
