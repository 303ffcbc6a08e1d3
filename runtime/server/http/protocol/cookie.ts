/** The cookie of a page on which a user has signed in: for this server alone, and not readable by scripts. */

import type { IncomingMessage } from "node:http";
import { TLSSocket } from "node:tls";

/** Browsers do not tell ports apart, so clusters of one computer have cookies of different names. */
export function cookieName(cluster: string): string {
  return `ayes-${cluster}`;
}

export function cookieIn({ headers }: IncomingMessage, name: string): string | undefined {
  for (const pair of (headers.cookie ?? "").split(";")) {
    const [found, value] = pair.trim().split("=", 2);
    if (found === name && value) return value;
  }
  return undefined;
}

/** The header that sets the cookie for so long; 0 removes it. */
export function cookieFor(incoming: IncomingMessage, name: string, value: string, forMs: number): string {
  // A proxy may have ended the TLS connection, and the origin still tells how the page was loaded.
  const secure =
    incoming.socket instanceof TLSSocket || incoming.headers.origin?.startsWith("https:") ? "; Secure" : "";
  return `${name}=${value}; Path=/; HttpOnly; SameSite=Strict; Max-Age=${Math.floor(forMs / 1000)}${secure}`;
}
