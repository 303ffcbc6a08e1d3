/** Makes a server ignore an offer to upgrade to a protocol that is not ours, such as HTTP/2 (RFC 9110, 7.8). */

import { IncomingMessage } from "node:http";
import { LINK_NAME } from "../../../engines/remote/wire-format.js";
import { LINE_NAME } from "../../../network/connection.js";

const OURS: readonly unknown[] = [LINK_NAME, LINE_NAME];
const offers = new WeakSet<IncomingMessage>();

/**
 * A value for the server's option `IncomingMessage`. Node emits `upgrade` instead of `request` if the request's `upgrade` is true. The
 * option `shouldUpgradeCallback` does the same, but Node 20 lacks it.
 */
export class ServedMessage extends IncomingMessage {
  get upgrade(): boolean {
    return offers.has(this) && (this.method === "CONNECT" || OURS.includes(this.headers.upgrade));
  }

  set upgrade(isOffered: boolean | null) {
    if (isOffered) offers.add(this);
    else offers.delete(this);
  }
}
