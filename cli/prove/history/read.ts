/** Reads a history from a file. */

import { createReadStream } from "node:fs";
import { lines } from "../../../runtime/encoding/text/decoding.js";
import { cannotRead } from "../../terminal/values.js";
import type { HistoryEvent } from "./history.js";
import { mistake, parseLine } from "./lines.js";

/** All events of a file, or of the standard input for `-`. Throws a `Problem` that names the line that is none. */
export async function readHistory(file: string): Promise<HistoryEvent[]> {
  const events: HistoryEvent[] = [];
  try {
    const input = file === "-" ? process.stdin : createReadStream(file);
    for await (const { number, text, flaw } of lines(input)) {
      if (flaw !== undefined) throw mistake(number, flaw);
      events.push(parseLine(text, number));
    }
  } catch (error) {
    cannotRead(file, error);
  }
  return events;
}
