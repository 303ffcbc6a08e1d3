/** Makes a server ignore an offer to upgrade to a protocol that is not ours, such as HTTP/2 (RFC 9110, 7.8). */

import type { IncomingMessage } from "node:http";
import { LINK_NAME } from "../../../engines/remote/wire-format.js";
import { LINE_NAME } from "../../../network/connection.js";

/** A value for the server's option of the same name. */
export function shouldUpgradeCallback({ headers: { upgrade } }: IncomingMessage): boolean {
  return upgrade === LINK_NAME || upgrade === LINE_NAME;
}
