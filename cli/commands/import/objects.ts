/** The objects of an import as they arrive: one a line, each over several lines, or all in one array. */

import { buffersOf, decode, type Line, lines } from "../../../runtime/encoding/text/decoding.js";
import { Unreadable } from "../../../runtime/encoding/text/unreadable.js";

/** An object, and the line in which it ends. `begun`: the line in which it begins, if it need not be the same. */
export type FoundObject = Line & { begun?: number };

/** The largest object. No row needs so much, so a bracket is probably missing. */
const OBJECT_MOST = 64 * 1024 * 1024;

/** The longest line. A value with all its characters escaped has 6 MiB. */
export const LINE_MOST = 8 * 1024 * 1024;

/** Holds one object at a time in memory. */
export async function* objectsIn(source: AsyncIterable<Uint8Array | string>): AsyncGenerator<FoundObject> {
  const pieces = buffersOf(source);
  try {
    const head = await headOf(pieces);
    const form = formOf(head);
    const all = joined(head, pieces);
    if (form === "lines") return yield* lines(all, LINE_MOST);
    const cutter = new Cutter(form === "array");
    for await (const bytes of all) yield* cutter.push(bytes);
    cutter.end();
  } catch (error) {
    if (!(error instanceof Unreadable)) throw error;
    yield { number: error.where.line, flaw: error.message };
  }
}

/** Reads until the form is known: up to the first line end behind some text, to a bracket that opens an array, or too far. */
export async function headOf(pieces: AsyncGenerator<Buffer>): Promise<Buffer> {
  const begun: Buffer[] = [];
  const decoder = new TextDecoder();
  let isBlank = true;
  let size = 0;
  for (let next = await pieces.next(); !next.done; next = await pieces.next()) {
    begun.push(next.value);
    const text = decoder.decode(next.value, { stream: true });
    size += next.value.length;
    if (size > LINE_MOST) break;
    if (isBlank ? /^\s*(\[|\S.*[\r\n])/.test(text) : /[\r\n]/.test(text)) break;
    isBlank &&= text.trim() === "";
  }
  return Buffer.concat(begun);
}

export async function* joined(head: Buffer, rest: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  yield head;
  yield* rest;
}

type Form = "lines" | "objects" | "array";

function formOf(head: Buffer): Form {
  const [line = ""] = head
    .toString()
    .trimStart()
    .split(/[\r\n]/, 1);
  if (line.startsWith("[")) return "array";
  const scan = new Scan();
  for (const byte of Buffer.from(line)) scan.read(byte);
  return scan.depth > 0 && !scan.isInText ? "objects" : "lines";
}

/** Cuts a stream that is no stream of lines into its objects. */
class Cutter {
  readonly #isArray: boolean;
  readonly #scan = new Scan();
  #parts: Buffer[] = [];
  #size = 0;
  #count = 0;
  /** The line in which the open object began. */
  #begun = 1;

  constructor(isArray: boolean) {
    this.#isArray = isArray;
  }

  *push(bytes: Buffer): Iterable<FoundObject> {
    const scan = this.#scan;
    let start = 0;
    for (let at = 0; at < bytes.length; at += 1) {
      const wasOutside = scan.depth === 0;
      scan.read(bytes[at] ?? 0);
      if (wasOutside === (scan.depth === 0)) continue;
      const end = wasOutside ? at : at + 1;
      const text = this.#taken(bytes.subarray(start, end));
      start = end;
      if (!wasOutside) yield { number: scan.line, begun: this.#begun, text, end: "" };
      else this.#begin(text);
    }
    this.#keep(bytes.subarray(start));
  }

  end(): void {
    if (this.#scan.depth > 0) throw this.#mistake("the object that starts here is never closed", this.#begun);
    const rest = this.#taken(Buffer.alloc(0)).trim();
    const right = this.#isArray ? (this.#count > 0 ? /^\]$/ : /^\[\s*\]$/) : /^$/;
    if (right.test(rest)) return;
    const says = rest === "" ? "the array is never closed. The input may be truncated" : strange(rest);
    throw this.#mistake(says, this.#scan.line);
  }

  /** Looks at what stands before an object. */
  #begin(before: string): void {
    this.#begun = this.#scan.line;
    const right = this.#isArray ? (this.#count > 0 ? "," : "[") : "";
    const found = before.trim();
    this.#count += 1;
    if (found === right) return;
    throw this.#mistake(found === "" ? "a comma is missing between two objects" : strange(found), this.#begun);
  }

  #mistake(says: string, line: number): Unreadable {
    return new Unreadable(says, { line });
  }

  #keep(bytes: Buffer): void {
    this.#parts.push(bytes);
    this.#size += bytes.length;
    if (this.#size > OBJECT_MOST) throw this.#mistake("the object that starts here is never closed", this.#begun);
  }

  #taken(bytes: Buffer): string {
    const all = Buffer.concat([...this.#parts, bytes]);
    this.#parts = [];
    this.#size = 0;
    try {
      return decode(all);
    } catch (error) {
      const { message, where } = error as Unreadable;
      throw this.#mistake(message, this.#begun + where.line - 1);
    }
  }
}

function strange(found: string): string {
  return `unexpected ${JSON.stringify(found.slice(0, 40))} outside an object. Remove it`;
}

const [LF, CR, QUOTE, BACKSLASH, OPEN, CLOSE] = [...Buffer.from('\n\r"\\{}')];

/** Counts depth and lines of a JSON text, byte by byte. */
class Scan {
  line = 1;
  depth = 0;
  isInText = false;
  #isEscaped = false;
  #last = 0;

  read(byte: number): void {
    if (byte === CR || (byte === LF && this.#last !== CR)) this.line += 1;
    this.#last = byte;
    if (this.#isEscaped) this.#isEscaped = false;
    else if (byte === BACKSLASH) this.#isEscaped = this.isInText;
    else if (byte === QUOTE) this.isInText = !this.isInText;
    else if (!this.isInText) this.depth += byte === OPEN ? 1 : byte === CLOSE ? -1 : 0;
  }
}
