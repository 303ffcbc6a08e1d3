/**
 * Calls of a coordinator on the contents that a participant keeps, over a line of their own: bytes of files do not hold up
 * votes. A content is a stream of pieces, each answered when it is written.
 */

import { isCount, isOne, isText, optional, record, type Shape } from "../../../actors/data/shape.js";
import { isErrorCode } from "../../api/error-codes.js";
import { AyesError } from "../../api/errors.js";
import type { Content } from "../../encoding/file-contents.js";
import type { Line } from "../../network/connection.js";
import type { Flaw } from "../examiner/content-examination.js";
import type { Place, Room } from "./keeper.js";

/** What a participant answers. It gives a number to each content that is staged or read. */
export type ContentCalls = {
  stage(name: string): Promise<number>;
  /** Pieces come in their order. */
  write(file: number, position: number, bytes: Uint8Array): Promise<void>;
  /** Rejects unless the bytes have the digest that the name tells. */
  seal(file: number, name: string): Promise<void>;
  drop(file: number): Promise<void>;
  holds(name: string): Promise<boolean>;
  unstage(name: string): Promise<void>;
  open(name: string, place: Place): Promise<{ file: number; size: number } | undefined>;
  read(file: number, position: number, length: number): Promise<Uint8Array>;
  close(file: number): Promise<void>;
  flawIn(content: Content): Promise<Flaw | undefined>;
  room(): Promise<Room>;
};

const CALLS: Record<keyof ContentCalls, true> = {
  stage: true,
  write: true,
  seal: true,
  drop: true,
  holds: true,
  unstage: true,
  open: true,
  read: true,
  close: true,
  flawIn: true,
  room: true,
};
const NAMES = Object.keys(CALLS) as (keyof ContentCalls)[];
const isList: Shape = (value) => Array.isArray(value);

export type Ask = { ask: number; call: keyof ContentCalls; given: unknown[] };
export const isAsk = record<Ask>({ ask: isCount, call: isOne(...NAMES), given: isList }) as (
  frame: unknown,
) => frame is Ask;

/** Codes are ours or those of the file system. */
export type Failure = { code: string; message: string };
export type Answer = { answer: number; value?: unknown; failed?: Failure | undefined };
const isAnswer = record<Answer>({
  answer: isCount,
  value: () => true,
  failed: optional(record<Failure>({ code: isText, message: isText })),
}) as (frame: unknown) => frame is Answer;

/** Calls under way at once, each with a piece at most: the others wait here, and the line does not fill up. */
const AT_ONCE = 16;
/** A machine whose disk hangs still keeps its line alive. So the line ends if calls are open and none is answered for this long. */
const STALLED_MS = 60_000;
/** These calls read or flush a whole file, which can take longer. */
const LONG_CALLS: readonly string[] = ["seal", "flawIn"];

type Waiting = Omit<Ask, "ask"> & { resolve(value: unknown): void; reject(error: unknown): void };

/** The coordinator's end. All calls reject with `unavailable` when the line is lost. */
export class ContentLine {
  /** Not a proxy: that would have a `then` too, and promises would wait for it. */
  readonly calls = Object.fromEntries(
    NAMES.map((call) => [call, (...given: unknown[]) => this.#ask(call, given)]),
  ) as ContentCalls;
  readonly #line: Line;
  readonly #queue: Waiting[] = [];
  readonly #asked = new Map<number, Waiting>();
  readonly #stall: NodeJS.Timeout;
  #count = 0;
  #lost: AyesError | undefined;

  constructor(line: Line, onEnd: (reason: string) => AyesError, stalledMs = STALLED_MS) {
    this.#line = line;
    this.#stall = setTimeout(() => {
      const calls = [...this.#asked.values()].map(({ call }) => call);
      if (calls.some((call) => !LONG_CALLS.includes(call))) line.end(`its disk has not responded for ${stalledMs} ms`);
    }, stalledMs).unref();
    line.open({
      hear: (frame) => this.#hear(frame),
      end: (reason) => {
        clearTimeout(this.#stall);
        this.#lost = onEnd(reason);
        for (const { reject } of [...this.#asked.values(), ...this.#queue.splice(0)]) reject(this.#lost);
      },
    });
  }

  close(): void {
    this.#line.end("the connection was closed");
  }

  #ask(call: keyof ContentCalls, given: unknown[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.#lost) return reject(this.#lost);
      this.#queue.push({ call, given, resolve, reject });
      this.#send();
    });
  }

  #send(): void {
    while (this.#asked.size < AT_ONCE) {
      const next = this.#queue.shift();
      if (!next) return;
      if ([...this.#asked.values()].every(({ call }) => LONG_CALLS.includes(call))) this.#stall.refresh();
      this.#count += 1;
      this.#asked.set(this.#count, next);
      const frame: Ask = { ask: this.#count, call: next.call, given: next.given };
      this.#line.send(frame);
    }
  }

  #hear(frame: unknown): void {
    if (!isAnswer(frame)) return;
    const { answer, value, failed } = frame;
    const waiting = this.#asked.get(answer);
    this.#stall.refresh();
    this.#asked.delete(answer);
    if (failed) waiting?.reject(errorOf(failed));
    else waiting?.resolve(value);
    this.#send();
  }
}

function errorOf({ code, message }: Failure): Error {
  return isErrorCode(code) ? new AyesError(code, message) : Object.assign(new Error(message), { code });
}
