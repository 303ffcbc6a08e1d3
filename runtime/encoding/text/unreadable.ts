/** Why a text cannot be read: where the mistake is, and what the file looks like instead. */

/** Line and column count from 1, and `at` counts the characters before it. */
export type Place = { line: number; column?: number; at?: number };

/** A mistake in a text that came from outside. The message says what is wrong and what to do, without the place. */
export class Unreadable extends Error {
  override readonly name = "Unreadable";
  readonly where: Place;

  constructor(message: string, where: Place = { line: 1 }) {
    super(message);
    this.where = where;
  }

  /** `line 3, column 8`. */
  get place(): string {
    const { line, column } = this.where;
    return column === undefined ? `line ${line}` : `line ${line}, column ${column}`;
  }
}

/** The place of a character. */
export function placeIn(text: string, at: number): Place {
  const before = text.slice(0, at).split(LINE_END);
  return { line: before.length, column: (before.at(-1)?.length ?? 0) + 1, at };
}

/** Where a line of a text ends, on Unix, Windows and old Macs. */
export const LINE_END = /\r\n|\n|\r/;

/** How files begin that hold text in a packed form. */
const PACKED: Readonly<Record<string, string>> = {
  "\u001f\u008b": "is compressed with gzip. Decompress it first: gunzip -c FILE",
  "PK\u0003\u0004": "is a zip archive or a zipped document such as .xlsx. Extract it, or save it as text",
  "\u00fd7zXZ\u0000": "is compressed with xz. Decompress it first: xz -dc FILE",
  "(\u00b5/\u00fd": "is compressed with zstd. Decompress it first: zstd -dc FILE",
  BZh: "is compressed with bzip2. Decompress it first: bzip2 -dc FILE",
};

/** Says how a file that begins with these bytes, as Latin-1, is compressed. */
export function compressionOf(start: string): string | undefined {
  return Object.entries(PACKED).find(([mark]) => start.startsWith(mark))?.[1];
}

/**
 * Explains why a text cannot be read, if its beginning shows that. Bytes that are no UTF-8 stand in `start` as Latin-1. `name`
 * is what the message calls the text.
 */
export function causeIn(start: string, name: string): string | undefined {
  const packed = compressionOf(start);
  if (packed !== undefined) return `${name} ${packed}`;
  // A NUL further on may be a part of the text.
  if (start.slice(0, 2).includes("\0"))
    return `${name} is UTF-16 without a byte-order mark, or is not text at all. Save it as UTF-8`;
  return /^\s*```/.test(start) ? `${name} begins with a Markdown code fence. Remove the lines with \`\`\`` : undefined;
}
