/** Cuts a script into pieces that are parsed and run at once: a line, or several where a quote or bracket is open. */

import { lines } from "../../../runtime/encoding/text/decoding.js";
import { Problem } from "../../terminal/problem.js";
import type { Statement } from "../statement.js";
import { parse } from "./parse.js";

/** Statements that begin in this line, or the mistake in them. */
export type Piece = { line: number; text: string } & (
  | { statements: Statement[]; problem?: never }
  | { problem: Problem; statements?: never }
);

/** A statement may span lines up to this size: beyond it a forgotten quote is likelier than a value. */
const OPEN_LIMIT = 16 * 1024 * 1024;

/** Cuts a text while it arrives. Leaves out blank lines and comments. */
export async function* pieces(source: AsyncIterable<Uint8Array | string>): AsyncIterable<Piece> {
  let begun = 1;
  /** A statement that goes on in the next line: its text so far, and the end of its last line. */
  let open: { text: string; end: string; problem: Problem } | undefined;
  for await (const { number, ...line } of lines(source)) {
    if (!open) begun = number;
    if (line.flaw !== undefined) {
      yield { line: number, text: "", problem: new Problem(line.flaw) };
      open = undefined;
      continue;
    }
    // Joined files have byte-order marks in the middle.
    const text: string = open ? `${open.text}${open.end}${line.text}` : line.text.replace(/^\ufeff/, "");
    const piece = understood(text);
    const { problem } = piece;
    open = problem?.unfinished && text.length <= OPEN_LIMIT ? { text, end: line.end, problem } : undefined;
    if (!open && (piece.problem || piece.statements.length > 0)) yield { line: begun, text, ...piece };
  }
  if (open) {
    const { message, position } = open.problem;
    const problem = new Problem(
      `the input ended before this statement was complete, so it was not run: ${message}`,
      position,
    );
    yield { line: begun, text: open.text, problem };
  }
}

function understood(
  text: string,
): { statements: Statement[]; problem?: never } | { problem: Problem; statements?: never } {
  try {
    return { statements: parse(text) };
  } catch (error) {
    if (!(error instanceof Problem)) throw error;
    return { problem: error };
  }
}
