/** Writes and reads recordings: one entry a line, read up to the last whole line. */

import { closeSync, openSync, writeSync } from "node:fs";
import type { RecordingEntry } from "../../../runtime/api/cluster/recording.js";
import { openInput } from "../../terminal/input.js";
import { localProblem } from "../../terminal/local-problem.js";
import { Problem } from "../../terminal/problem.js";

/** Only its owner may read it: it holds all data that went through the cluster meanwhile. */
const MODE = 0o600;
const TURN = '{"kind":"turn"';

/** Writes a recording to a file that does not exist yet. */
export class RecordingFile {
  readonly path: string;
  readonly #file: number;
  #pending: string[] = [];
  turns = 0;
  bytes = 0;

  constructor(path: string) {
    this.path = path;
    try {
      this.#file = openSync(path, "wx", MODE);
    } catch (error) {
      throw localProblem(path, error);
    }
  }

  /** Takes an entry as the line that it is. Those that come together are written together. */
  take(line: string): void {
    if (this.#pending.length === 0) setImmediate(() => this.#flush());
    this.#pending.push(line);
    if (line.startsWith(TURN)) this.turns += 1;
  }

  close(): void {
    this.#flush();
    closeSync(this.#file);
  }

  #flush(): void {
    if (this.#pending.length === 0) return;
    const bytes = Buffer.from(this.#pending.join(""));
    this.#pending = [];
    for (let written = 0; written < bytes.length;) written += writeSync(this.#file, bytes, written);
    this.bytes += bytes.length;
  }
}

/** Reads the entries of a file. Its writer may have been killed: text behind the last line end is left out. */
export async function* entriesOf(path: string): AsyncIterable<RecordingEntry> {
  const { entryIn } = await import("../../../runtime/cluster/tracing/recording-format.js");
  let number = 0;
  for await (const line of wholeLines(path)) {
    number += 1;
    try {
      yield entryIn(line);
    } catch {
      throw new Problem(`line ${number} of ${path} is damaged: it is not a valid recording entry`);
    }
  }
}

async function* wholeLines(path: string): AsyncIterable<string> {
  let rest = "";
  try {
    for await (const piece of openInput(path).setEncoding("utf8")) {
      const lines = (rest + piece).split("\n");
      rest = lines.pop() ?? "";
      yield* lines;
    }
  } catch (error) {
    throw localProblem(path, error);
  }
}
