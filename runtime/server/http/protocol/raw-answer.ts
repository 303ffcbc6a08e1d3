/** Answers on a connection without a readable request, or with an upgrade that is refused, and ends it. */

import { STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import type { Answer } from "./answers.js";

/** How long the client may go on sending: a connection that is cut at once may lose the answer. */
const LINGER_MS = 500;

export function answerRaw(socket: Duplex, { status, body, headers = {} }: Answer): void {
  const text = JSON.stringify(body);
  const fields = {
    "content-type": "application/json",
    "cache-control": "no-store",
    "content-length": Buffer.byteLength(text),
    connection: "close",
    ...headers,
  };
  const head = [`HTTP/1.1 ${status} ${STATUS_CODES[status]}`];
  for (const [name, value] of Object.entries(fields)) head.push(`${name}: ${value}`);
  socket.on("error", () => {});
  socket.end(`${head.join("\r\n")}\r\n\r\n${text}`);
  socket.resume();
  const late = setTimeout(() => socket.destroy(), LINGER_MS).unref();
  socket.once("close", () => clearTimeout(late));
}
