/** Widths of texts on a terminal, where Chinese letters and emoji take two columns and accents none. */

import { stripVTControlCharacters } from "node:util";

const PLAIN = /^[ -~]*$/;
/** It is created when a text needs it, because loading its rules takes a tenth of the time of a short command. */
let signs: Intl.Segmenter | undefined;
/** Chinese, Japanese and Korean, full-width forms, and emoji. */
const WIDE =
  /^[\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\ua960-\ua97c\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6\u{16fe0}-\u{1b2ff}\u{1f200}-\u{1f265}\u{20000}-\u{3fffd}\p{Emoji_Presentation}]|\ufe0f/u;
const INVISIBLE = /^[\p{M}\p{Cf}\p{Cc}]+$/u;

/** The columns that a text takes, without its colours. */
export function widthOf(text: string): number {
  const bare = stripVTControlCharacters(text);
  if (PLAIN.test(bare)) return bare.length;
  let width = 0;
  signs ??= new Intl.Segmenter();
  for (const { segment } of signs.segment(bare)) width += INVISIBLE.test(segment) ? 0 : WIDE.test(segment) ? 2 : 1;
  return width;
}

/** A text with blanks behind it, as `padEnd` adds them to letters of one column. */
export function padded(text: string, width: number): string {
  return text + " ".repeat(Math.max(0, width - widthOf(text)));
}

/** Breaks long lines between words. What follows stands under the text, behind a name and its gap if there is one. */
export function wrapped(text: string, columns = Number.POSITIVE_INFINITY): string {
  const lines = text.split("\n");
  return lines.flatMap((line) => (widthOf(line) <= columns ? line : linesOf(line, columns))).join("\n");
}

/** Like `wrapped`, but an indented command of `ayes` stays on one line, so that it can be pasted into a shell. */
export function wrappedExceptCommands(text: string, columns?: number): string {
  const lines = text.split("\n");
  return lines.map((line) => (/^ +ayes (?!.* {2})/.test(line) ? line : wrapped(line, columns))).join("\n");
}

function linesOf(line: string, columns: number): string[] {
  const [head = ""] = /^ *(?:\S+(?: \S+)*? {2,})?/.exec(line) ?? [];
  const indent = widthOf(head) <= columns / 2 ? " ".repeat(widthOf(head)) : "";
  const lines: string[] = [];
  let last = head;
  for (const word of line.slice(head.length).match(/ *\S+/g) ?? []) {
    if (last.trim() === "" || widthOf(last + word) <= columns) last += word;
    else {
      lines.push(last);
      last = indent + word.trimStart();
    }
  }
  return [...lines, last];
}
