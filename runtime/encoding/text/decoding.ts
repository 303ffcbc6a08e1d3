/** Turns bytes from files, pipes and requests into text: all of it exactly, or none of it. */

import { isUtf8 } from "node:buffer";
import { inUnits } from "../../support/text.js";
import { Unreadable } from "./unreadable.js";

/** A line and the characters that ended it, or why it cannot be read. Lines count from 1. */
export type Line = { number: number } & ({ text: string; end: string; flaw?: never } | { text?: never; flaw: string });

const UTF8 = new TextDecoder("utf-8", { fatal: true });
const EMPTY = Buffer.alloc(0);
const [LF, CR] = [10, 13];
/** How many bytes are searched for a first `\n`. A file without one in them ends its lines with `\r`, as old Macs do. */
const LINE_MOST = 1024 * 1024;
/** The longest line, in bytes: something else than text may have none that ends. */
const LONGEST = 64 * 1024 * 1024;

/** The text in these bytes, without its byte-order mark. `name` is what a message calls it. Throws `Unreadable`. */
export function decode(bytes: Uint8Array, name = "the input"): string {
  try {
    return UTF8.decode(bytes);
  } catch {
    throw new Unreadable(notUtf8(name), { line: badLine(bytes) });
  }
}

/** The lines of a stream as they arrive: no more than one of them is held in memory, and that is refused beyond `longest`. */
export async function* lines(source: AsyncIterable<Uint8Array | string>, longest = LONGEST): AsyncGenerator<Line> {
  const cutter = new Cutter(longest);
  try {
    for await (const bytes of buffersOf(source)) yield* cutter.push(bytes);
    yield* cutter.end();
  } catch (error) {
    if (!(error instanceof Unreadable)) throw error;
    yield { number: cutter.count + 1, flaw: error.message };
  }
}

export async function* buffersOf(source: AsyncIterable<Uint8Array | string>): AsyncGenerator<Buffer> {
  for await (const chunk of source)
    yield typeof chunk === "string"
      ? Buffer.from(chunk)
      : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
}

/** Cuts UTF-8 into lines. */
class Cutter {
  count = 0;
  #begun: Buffer[] = [];
  #size = 0;
  #hasReturn = false;
  /** The byte that ends lines, once it is known. */
  #end: number | undefined;
  readonly #longest: number;

  constructor(longest: number) {
    this.#longest = longest;
  }

  *push(bytes: Buffer): Iterable<Line> {
    const isNew = this.#end === undefined;
    if (isNew) this.#end = this.#endIn(bytes);
    const left = this.#end === undefined ? bytes : yield* this.#cut(isNew ? this.#taken(bytes) : bytes, this.#end);
    if (left.length === 0) return;
    this.#begun.push(left);
    this.#size += left.length;
    if (this.#size <= this.#longest) return;
    throw new Unreadable(`the line is longer than ${inUnits(this.#longest)}`);
  }

  #endIn(bytes: Buffer): number | undefined {
    if (bytes.includes(LF)) return LF;
    this.#hasReturn ||= bytes.includes(CR);
    return this.#hasReturn && this.#size > LINE_MOST ? CR : undefined;
  }

  *end(): Iterable<Line> {
    const rest = this.#taken(EMPTY);
    const last = yield* this.#cut(rest, this.#end ?? CR);
    if (last.length > 0) yield this.#line(last);
  }

  /** Returns what stands behind the last line end. */
  *#cut(bytes: Buffer, end: number): Generator<Line, Buffer> {
    let start = 0;
    for (let at = bytes.indexOf(end); at >= 0; at = bytes.indexOf(end, start)) {
      yield this.#line(this.#taken(bytes.subarray(start, at + 1)));
      start = at + 1;
    }
    return bytes.subarray(start);
  }

  /** Joins the line that was begun with these bytes. */
  #taken(bytes: Buffer): Buffer {
    const all = this.#begun.length > 0 ? Buffer.concat([...this.#begun, bytes]) : bytes;
    this.#begun = [];
    this.#size = 0;
    return all;
  }

  #line(bytes: Buffer): Line {
    this.count += 1;
    const number = this.count;
    if (!isUtf8(bytes)) return { number, flaw: notUtf8("the input") };
    // A later line can begin within a value, where the same character is no byte-order mark.
    const whole = number === 1 ? decode(bytes) : bytes.toString();
    const text = whole.replace(/\r?\n$|\r$/, "");
    return { number, text, end: whole.slice(text.length) };
  }
}

function notUtf8(name: string): string {
  const examples = "iconv -f WINDOWS-1252 -t UTF-8 FILE, or iconv -f UTF-16 -t UTF-8 FILE";
  return `${name} is not UTF-8. Save it as UTF-8 text, or convert it with a command such as ${examples}`;
}

/** The first line that is not UTF-8. No character of UTF-8 has a line end within it. */
function badLine(bytes: Uint8Array): number {
  let line = 1;
  for (let start = 0, at = 0; at <= bytes.length; at += 1) {
    const isEnd = bytes[at] === LF || (bytes[at] === CR && bytes[at + 1] !== LF);
    if (!isEnd && at < bytes.length) continue;
    if (!isUtf8(bytes.subarray(start, at))) return line;
    start = at + 1;
    line += 1;
  }
  return line;
}
