/** Writes histories: a tape for each client, one file for all, and the files of several workers put together. */

import { createReadStream, createWriteStream } from "node:fs";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream/promises";
import type { Result } from "../../../runtime/api/operations.js";
import { type HistoryEvent, HistoryRecorder, type Request } from "../history/history.js";

/** One client's. */
export type Tape = {
  invoke(request: Request): void;
  ok(read?: unknown): void;
  fail(): void;
  /** How a transaction ended, and what it had read. */
  note(outcome: Result["outcome"], read?: unknown): void;
  /** A value to write, of the size of the sample. On a history no value is written twice: then reads tell whose it was. */
  valueFrom(sample: string): string;
};

const nothing = () => undefined;

/** A tape that records nothing, for a benchmark without a history. */
export const BLANK: Tape = {
  invoke: nothing,
  ok: nothing,
  fail: nothing,
  note: nothing,
  valueFrom: (sample) => sample,
};

/** The file of a history, and its process numbers: `first`, and from there every `step`. Plain data. */
export type TapeFile = { file: string; origin: bigint; first: number; step: number };

/** The tapes of all clients that share a file. */
export class Tapes {
  readonly #recorder: HistoryRecorder;
  readonly #step: number;
  #next: number;

  constructor({ file, origin, first, step }: TapeFile) {
    this.#recorder = new HistoryRecorder(file, origin);
    this.#step = step;
    this.#next = first;
  }

  newTape(): Tape {
    const recorder = this.#recorder;
    let client = this.#newProcess();
    let values = 0;
    return {
      invoke: (request) => recorder.invoke(client, request),
      ok: (read) => recorder.ok(client, read),
      fail: () => recorder.fail(client),
      note: (outcome, read) => {
        if (outcome === "committed") recorder.ok(client, read);
        else if (outcome === "aborted") recorder.fail(client);
        else {
          recorder.info(client);
          // Its request may still be under way: it is another process that goes on.
          client = this.#newProcess();
        }
      },
      valueFrom: (sample) => `${client}.${values++}.`.padEnd(sample.length, "v"),
    };
  }

  close(): void {
    this.#recorder.close();
  }

  #newProcess(): number {
    const process = this.#next;
    this.#next += this.#step;
    return process;
  }
}

type Head = { line: string; time: number; begins: boolean };

/** Merges files of histories into one. Each of them is in order already. */
export async function mergeHistories(parts: readonly string[], file: string): Promise<void> {
  await pipeline(merged(parts), createWriteStream(file));
}

async function* merged(parts: readonly string[]): AsyncIterable<string> {
  const sources = parts.map((part) => createInterface({ input: createReadStream(part) })[Symbol.asyncIterator]());
  const heads = await Promise.all(sources.map(nextOf));
  for (;;) {
    const first = heads.reduce((best, head, index) => (isBefore(head, heads[best]) ? index : best), 0);
    const head = heads[first];
    const source = sources[first];
    if (!head || !source) return;
    yield `${head.line}\n`;
    heads[first] = await nextOf(source);
  }
}

async function nextOf(source: AsyncIterator<string>): Promise<Head | undefined> {
  const { value: line, done } = await source.next();
  if (done) return undefined;
  const { time, type } = JSON.parse(line) as HistoryEvent;
  return { line, time, begins: type === "invoke" };
}

/** At the same instant a beginning goes first: then the two overlap, which claims less. */
function isBefore(head: Head | undefined, other: Head | undefined): boolean {
  if (!head || !other) return head !== undefined;
  return head.time === other.time ? head.begins && !other.begins : head.time < other.time;
}
