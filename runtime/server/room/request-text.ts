/** Shows a request as it came over HTTP, without what must stay secret: tokens, cookies and seats. */

import type { IncomingMessage } from "node:http";

const SHOWN = ["host", "user-agent", "content-type", "content-length"] as const;
/** Longer texts are cut: each request is kept, and sent to everybody. */
const HEADER_CHARACTERS = 300;
const BODY_CHARACTERS = 4000;

/** `date` is when it came, since browsers send none. */
export function requestText({ method, url, httpVersion, headers }: IncomingMessage, body: Uint8Array): string {
  // A page that was reached through `ayes room --share` asked for another host.
  const told = { ...headers, host: headers["x-room-host"] ?? headers.host };
  const lines = SHOWN.flatMap((name) =>
    told[name] === undefined ? [] : [`${name}: ${told[name]}`.slice(0, HEADER_CHARACTERS)],
  );
  const head = [`${method} ${url} HTTP/${httpVersion}`, ...lines, `date: ${new Date().toUTCString()}`];
  return `${head.join("\n")}\n\n${Buffer.from(body).toString("utf8").slice(0, BODY_CHARACTERS)}`;
}
