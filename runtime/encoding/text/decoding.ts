/** Turns bytes from files, pipes and requests into text: all of it exactly, or none of it. */

import { isUtf8 } from "node:buffer";
import { inUnits } from "../../support/text.js";
import { LINE_END, Unreadable } from "./unreadable.js";

/** A line and the characters that ended it, or why it cannot be read. Lines count from 1. */
export type Line = { number: number } & ({ text: string; end: string; flaw?: never } | { text?: never; flaw: string });

const UTF8 = new TextDecoder("utf-8", { fatal: true });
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
  let [number, begun, held] = [0, "", ""];
  for await (const bytes of buffersOf(source)) {
    // Latin-1 has one character for each byte. A last `\r` is held back, because a `\n` may follow.
    const parts = (held + bytes.toString("latin1")).split(/(\r\n|\n|\r(?!$))/);
    const rest = parts.pop() ?? "";
    for (let index = 0; index < parts.length; index += 2, begun = "")
      yield lineOf(++number, begun + parts[index], parts[index + 1] ?? "");
    held = rest.endsWith("\r") ? "\r" : "";
    begun += held ? rest.slice(0, -1) : rest;
    if (begun.length > longest)
      return yield { number: number + 1, flaw: `the line is longer than ${inUnits(longest)}` };
  }
  if (begun || held) yield lineOf(number + 1, begun, held);
}

function lineOf(number: number, latin1: string, end: string): Line {
  const bytes = Buffer.from(latin1, "latin1");
  if (!isUtf8(bytes)) return { number, flaw: notUtf8("the input") };
  // A later line can begin within a value, where the same character is no byte-order mark.
  return { number, text: number === 1 ? decode(bytes) : bytes.toString(), end };
}

export async function* buffersOf(source: AsyncIterable<Uint8Array | string>): AsyncGenerator<Buffer> {
  for await (const chunk of source)
    yield typeof chunk === "string"
      ? Buffer.from(chunk)
      : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
}

function notUtf8(name: string): string {
  const examples = "iconv -f WINDOWS-1252 -t UTF-8 FILE, or iconv -f UTF-16 -t UTF-8 FILE";
  return `${name} is not UTF-8. Save it as UTF-8 text, or convert it with a command such as ${examples}`;
}

/** The first line that is not UTF-8. No character of UTF-8 has a line end within it. */
function badLine(bytes: Uint8Array): number {
  const all = Buffer.from(bytes).toString("latin1").split(LINE_END);
  return all.findIndex((line) => !isUtf8(Buffer.from(line, "latin1"))) + 1;
}
