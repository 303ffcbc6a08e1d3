/** Views: the form of output for a terminal, a pipe or JSON, with or without colour. */

import { styleText } from "node:util";
import { unicodeEscape } from "../../runtime/support/text.js";

export type View = {
  /** JSON, one object a line. */
  json: boolean;
  /** No remarks: results and errors only. */
  quiet: boolean;
  /** For a person: values as JSON, aligned tables, hints. */
  terminal: boolean;
  colour: boolean;
  /** Width of the terminal. Text may be of any width without it. */
  readonly columns?: number | undefined;
  /** Stands before commands in hints: nothing at a prompt, `ayes ` in a shell. */
  prefix: string;
};

/** `result` goes to stdout, `remark` to stderr. */
export type Shown = { result?: string | Uint8Array; remark?: string };

/** The view that fits a stream. NO_COLOR (any value that is not empty) turns colour off. */
export function viewOf(
  stream: { isTTY?: boolean; columns?: number },
  flags: { json?: boolean; quiet?: boolean },
  prefix: string,
): View {
  const terminal = stream.isTTY === true;
  const plain = Boolean(process.env.NO_COLOR) || process.env.TERM === "dumb";
  return {
    json: flags.json === true,
    quiet: flags.quiet === true,
    terminal,
    colour: terminal && !plain,
    prefix,
    // Read for each output: a person may make the window wider. Some terminals say 0.
    get columns() {
      return (terminal && stream.columns) || undefined;
    },
  };
}

type Style = "red" | "green" | "yellow" | "dim" | "bold" | "cyan";

/** Text in a style, if the view has colour. Node alone would take an empty NO_COLOR for one. */
export function paint(view: View, style: Style, text: string): string {
  return view.colour ? styleText(style, text, { validateStream: false }) : text;
}

/** Characters after which a terminal writes from right to left, or a line ends. */
const TURNING = /[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/** Escapes what could move the cursor, change the terminal or turn the direction of a text. */
export function harmless(text: string): string {
  return withoutControls(text).replace(TURNING, unicodeEscape);
}

/** Escapes control characters alone: programs get a name with its marks of direction. */
export function withoutControls(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must go
  return text.replace(/[\u0000-\u0008\u000b-\u001f\u007f-\u009f]/g, unicodeEscape);
}

/** Does the same for a text with colours. */
export function colouredOnly(text: string): string {
  return (
    text
      .replace(TURNING, unicodeEscape)
      // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must go
      .replace(/\u001b(?!\[\d{1,2}m)|[\u0000-\u0008\u000b-\u001a\u001c-\u001f\u007f-\u009f]/g, unicodeEscape)
  );
}
