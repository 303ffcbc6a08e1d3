/** Prints where a server is ready, and makes the links that sign a browser in to a server without tokens. */

import { jsonLine } from "../statements/json.js";

/** The link is a second line, so the first one always has a URL that commands accept. */
export async function printReady(url: string, json: boolean | undefined): Promise<void> {
  const link = json ? undefined : await signInLink(`${url}/`);
  process.stdout.write(json ? `${jsonLine({ ready: url })}\n` : `ready ${url}\n${link ? `dashboard ${link}\n` : ""}`);
}

/**
 * Adds the owner's token to the URL of a page, behind the `#`, which a browser sends to nobody. Returns undefined if the server
 * recognizes the browser's user without it, or if stdout is not a terminal, because stdout may then be a log.
 */
export async function signInLink(page: string): Promise<string | undefined> {
  if (!process.stdout.isTTY) return undefined;
  const { canNameUsers } = await import("../../runtime/server/access/local-users.js");
  const { findOwnerTokenAt } = await import("../../runtime/network/owner-token.js");
  const link = new URL(page);
  const owner = canNameUsers() ? undefined : findOwnerTokenAt(link);
  if (!owner) return undefined;
  if (link.protocol === "http:") link.hostname = owner.address === "::1" ? "[::1]" : owner.address;
  link.hash = `token=${owner.token}${link.hash.replace("#", "&")}`;
  return link.href;
}
