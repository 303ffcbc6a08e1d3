/** What a copy of a replica's storage takes from its source. */

import { type LogRecord, roleOf } from "../record.js";
import type { Position } from "../transaction.js";

/** How far the clock of a copy is ahead of its source. The replay of a recording recognizes a copy by that. */
export const COPY_LEAP: Position = 2 ** 32;

/** A copy leaves out what concerns only its source: its decisions as a coordinator, and the nodes that it saw fail. */
export function isCopied(record: LogRecord): boolean {
  return roleOf(record) === "participant" && record.kind !== "survived";
}
