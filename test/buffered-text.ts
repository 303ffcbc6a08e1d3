/** Reads what a test's stream has received so far. */

import type { Readable } from "node:stream";

/** Empties the stream. One call of `read` returns only the first chunk. */
export function bufferedText(stream: Readable): string {
  const chunks: Buffer[] = [];
  for (let chunk = stream.read(); chunk !== null; chunk = stream.read()) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks).toString();
}
