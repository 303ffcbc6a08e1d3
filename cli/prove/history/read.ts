/** Reads a history from a file. */

import { createReadStream } from "node:fs";
import { lines } from "../../../runtime/encoding/text/decoding.js";
import { Problem } from "../../terminal/problem.js";
import { reason } from "../../terminal/values.js";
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
    if (!(error instanceof Error && "syscall" in error)) throw error;
    throw new Problem(`cannot read the file ${JSON.stringify(file)}: ${reason(error)}`);
  }
  return events;
}
