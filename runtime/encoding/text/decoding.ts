/** Turns bytes from files, pipes and requests into text: all of it exactly, or none of it. */

import { isUtf8 } from "node:buffer";
import { inUnits } from "../../support/text.js";
import { causeIn, Unreadable } from "./unreadable.js";

/** A line and the characters that ended it, or why it cannot be read. Lines count from 1. */
export type Line = { number: number } & ({ text: string; end: string; flaw?: never } | { text?: never; flaw: string });

/** How a byte-order mark names the encoding of what follows. A longer mark may begin with a shorter one. */
const MARKS = [
  { mark: [0xef, 0xbb, 0xbf], encoding: "utf-8" },
  { mark: [0xff, 0xfe, 0, 0], encoding: "utf-32" },
  { mark: [0, 0, 0xfe, 0xff], encoding: "utf-32" },
  { mark: [0xff, 0xfe], encoding: "utf-16le" },
  { mark: [0xfe, 0xff], encoding: "utf-16be" },
] as const;
type Mark = (typeof MARKS)[number];
/** `more` says that other pieces of the text follow. */
type Decoder = (bytes: Uint8Array, more: boolean) => string;

const EMPTY = Buffer.alloc(0);
const [LF, CR] = [10, 13];
/** How many bytes are searched for a first `\n`. A file without one in them ends its lines with `\r`, as old Macs do. */
const LINE_MOST = 1024 * 1024;
/** The longest line, in bytes: something else than text may have none that ends. */
const LONGEST = 64 * 1024 * 1024;

/** The text in these bytes, without its byte-order mark. `name` is what a message calls it. Throws `Unreadable`. */
export function decode(bytes: Uint8Array, name = "the input"): string {
  const found = markOf(bytes);
  const body = viewOf(bytes).subarray(found?.mark.length ?? 0);
  if (found && found.encoding !== "utf-8") return decoderFor(found, name)(body, false);
  if (isUtf8(body)) return body.toString();
  throw new Unreadable(flawOf(body, name), { line: badLine(body) });
}

/** Whether a byte-order mark says that this is UTF-16. */
export function isUtf16(bytes: Uint8Array): boolean {
  return markOf(bytes)?.encoding.startsWith("utf-16") === true;
}

/** The lines of a stream as they arrive: no more than one of them is held in memory, and that is refused beyond `longest`. */
export async function* lines(source: AsyncIterable<Uint8Array | string>, longest = LONGEST): AsyncGenerator<Line> {
  const cutter = new Cutter(longest);
  try {
    for await (const bytes of inUtf8(source)) yield* cutter.push(bytes);
    yield* cutter.end();
  } catch (error) {
    if (!(error instanceof Unreadable)) throw error;
    yield { number: cutter.count + 1, flaw: error.message };
  }
}

/** The same text in UTF-8, without its byte-order mark. Throws `Unreadable`. */
export async function* inUtf8(source: AsyncIterable<Uint8Array | string>): AsyncGenerator<Buffer> {
  const transcoder = new Transcoder();
  for await (const chunk of source)
    yield transcoder.take(typeof chunk === "string" ? Buffer.from(chunk) : viewOf(chunk));
  yield transcoder.end();
}

/** Makes UTF-8 of what begins with the mark of another encoding. */
class Transcoder {
  /** Holds the first bytes until it is known whether they are a byte-order mark. */
  #head: Buffer | undefined = EMPTY;
  #decode: Decoder | undefined;

  take(bytes: Buffer): Buffer {
    const body = this.#head ? this.#begin(Buffer.concat([this.#head, bytes])) : bytes;
    return this.#decode ? Buffer.from(this.#decode(body, true)) : body;
  }

  end(): Buffer {
    return Buffer.from(this.#head ? decode(this.#head) : (this.#decode?.(EMPTY, false) ?? ""));
  }

  #begin(bytes: Buffer): Buffer {
    this.#head = mayBecomeMark(bytes) ? bytes : undefined;
    if (this.#head) return EMPTY;
    const found = markOf(bytes);
    if (found && found.encoding !== "utf-8") this.#decode = decoderFor(found);
    return bytes.subarray(found?.mark.length ?? 0);
  }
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
    if (!isUtf8(bytes)) return { number, flaw: flawOf(bytes) };
    const whole = bytes.toString();
    const text = whole.replace(/\r?\n$|\r$/, "");
    return { number, text, end: whole.slice(text.length) };
  }
}

function viewOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function markOf(bytes: Uint8Array): Mark | undefined {
  return MARKS.find(({ mark }) => mark.every((byte, index) => bytes[index] === byte));
}

/** Whether these few bytes could be the beginning of a mark, or of a longer one. */
function mayBecomeMark(bytes: Uint8Array): boolean {
  return MARKS.some(({ mark }) => bytes.length < mark.length && bytes.every((byte, index) => mark[index] === byte));
}

/** Decodes UTF-16 piece by piece. */
function decoderFor({ encoding }: Mark, name = "the input"): Decoder {
  if (encoding === "utf-32") throw new Unreadable(`${name} is UTF-32. Save it as UTF-8`);
  const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  return (bytes, more) => {
    try {
      return decoder.decode(bytes, { stream: more });
    } catch {
      throw new Unreadable(`${name} has a UTF-16 byte-order mark, but is not valid UTF-16. Save it as UTF-8`);
    }
  };
}

function flawOf(bytes: Buffer, name = "the input"): string {
  const cause = causeIn(bytes.toString("latin1", 0, 1024), name);
  const example = "with a command such as: iconv -f WINDOWS-1252 -t UTF-8 FILE";
  return cause ?? `${name} is not UTF-8. Save it as UTF-8, or convert it ${example}`;
}

/** The first line that is not UTF-8. No character of UTF-8 has a line end within it. */
function badLine(bytes: Buffer): number {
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
