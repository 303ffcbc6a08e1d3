/**
 * Values in etcd: the version, when the key expires, a mark for their kind, and JSON or bytes in base64. What has expired is
 * absent for all who read, by their clocks: the lease only clears up, since each new leader of etcd gives it its whole time again.
 */

import type { Stored, Value } from "../../../actors/transaction.js";
import type { EtcdEntry } from "../../network/etcd/messages.js";

const JSON_MARK = "\n";
const BYTES_MARK = "\t";
const EXPIRY_MARK = "\v";

/** No version has one of the marks, since ids are printable. `expiresAt`: in milliseconds since 1970. */
export function valueText(version: string, value: Value, expiresAt?: number): string {
  const head = expiresAt === undefined ? version : version + EXPIRY_MARK + expiresAt;
  if (typeof value === "string") return head + JSON_MARK + value;
  return head + BYTES_MARK + Buffer.from(value).toString("base64");
}

export function storedIn(text: string): Stored {
  const mark = text.search(/[\n\t]/);
  const [version = "", rest] = [text.slice(0, mark).split(EXPIRY_MARK, 1)[0], text.slice(mark + 1)];
  return { version, value: text[mark] === JSON_MARK ? rest : new Uint8Array(Buffer.from(rest, "base64")) };
}

/** When an entry expires. The first release left that to its lease. */
export function expiryOf({ value, lease }: EtcdEntry): number {
  const [, at] = (lease !== undefined && /^[^\n\t\v]*\v(\d+)/.exec(value)) || [];
  return at === undefined ? Number.POSITIVE_INFINITY : Number(at);
}
