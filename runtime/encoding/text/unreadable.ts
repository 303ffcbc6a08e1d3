/** Why a text cannot be read, and where the mistake is. */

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
