/** Sends an answer as JSON. */

import { ServerResponse } from "node:http";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import type { Answer } from "./answers.js";
import { admitResponse, HEAVY_BYTES } from "./memory.js";
import type { Request } from "./request.js";

/** Writes straight to Node's response, because a `Response` of the standard library costs more than the read of a key. */
export function send({ env: { outgoing } }: Pick<Request, "env">, { status, body, headers }: Answer): Response {
  const text = JSON.stringify(body);
  admitResponse(text.length);
  const all: Record<string, string> = {
    "content-type": "application/json",
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
    "content-security-policy": "default-src 'none'; frame-ancestors 'none'",
    ...headers,
  };
  // `app.dashboard()` has no connection to write to, so the application's server sends the body.
  if (!(outgoing instanceof ServerResponse)) return new Response(text, { status, headers: all });
  // A handler that fails after it has begun a stream can only cut that stream off.
  if (outgoing.headersSent) outgoing.destroy();
  else {
    all["content-length"] = String(Buffer.byteLength(text));
    // Node counts an unread string by its characters, so a large body goes as bytes.
    outgoing.writeHead(status, all).end(text.length > HEAVY_BYTES ? Buffer.from(text) : text);
  }
  return RESPONSE_ALREADY_SENT;
}
