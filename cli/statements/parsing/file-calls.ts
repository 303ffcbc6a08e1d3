/** Parses the calls of a file service, such as `writeFile(notes.txt, some text)` and `writeFile("notes.txt", "some text")`. */

import { Problem } from "../../terminal/problem.js";
import type { Statement } from "../statement.js";

const HEAD = String.raw`^\s*(write|read|delete)(?:File)?\s*\(`;
/** The first or the second argument begins with a quote. */
const HAS_QUOTES = String.raw`(?:(?:[^,()\n]|\([^,()\n]*\))*,)?\s*["'“„‘‚]`;
const CALL = new RegExp(`${HEAD}(?!${HAS_QUOTES})`, "i");
/** Matches up to the parenthesis of a call whose arguments are words, as those of `put("k", "v")` are. */
export const QUOTED_CALL = new RegExp(`${HEAD}(?=${HAS_QUOTES})`, "i");
const USAGE = { write: "write(FILE, TEXT)", read: "read(FILE)", delete: "delete(FILE)" };
/** Matches a text that begins with `#`, `--` or `//` as a whole word. */
export const COMMENT_MARK = /^(#|--|\/\/)(?![^ \t\r\n\u00a0;])/;

/**
 * The statement about a file for such a line; undefined for any other one. Nothing in it is quoted or escaped: the path
 * goes up to the first comma, the text to the last bracket, both without the blanks around them.
 */
export function parseCall(text: string): Statement | undefined {
  const call = CALL.exec(text);
  if (!call) return undefined;
  const [head, word = ""] = call;
  const name = word.toLowerCase() as keyof typeof USAGE;
  const line = text.trimEnd();
  if (!line.endsWith(")")) throw new Problem(`the line must end with ) (usage: ${USAGE[name]})`, line.length);
  if (line.includes("\n"))
    throw new Problem(`only one request is allowed per line (usage: ${USAGE[name]})`, line.indexOf("\n"));
  const inside = line.slice(head.length, -1);
  const comma = name === "write" ? inside.indexOf(",") : inside.length;
  if (comma < 0) throw new Problem(`the text is missing (usage: ${USAGE[name]})`, line.length - 1);
  const path = inside.slice(0, comma).trim();
  if (path === "") throw new Problem(`the file is missing (usage: ${USAGE[name]})`, head.length);
  return statementOf(name, path, inside.slice(comma + 1).trim());
}

/** The statement for a `QUOTED_CALL` of this name, which begins at `start`. */
export function callOf(word: string, words: readonly string[], start: number): Statement {
  const name = word.toLowerCase() as keyof typeof USAGE;
  const [path = "", text = ""] = words;
  if (path !== "" && words.length === (name === "write" ? 2 : 1)) return statementOf(name, path, text);
  throw new Problem(`put each argument into one pair of quotes (usage: ${USAGE[name]})`, start);
}

function statementOf(name: keyof typeof USAGE, path: string, text: string): Statement {
  if (name === "read") return { kind: "readFile", path, options: {} };
  return { kind: "step", step: name === "delete" ? { kind: "rm", path } : { kind: "write", path, body: { text } } };
}

/** Cuts a line after each leading call. `unseparated` is the first word that follows a call without a semicolon. */
export function splitCalls(line: string): { parts: string[]; unseparated: string | undefined; comment?: string } {
  const parts: string[] = [];
  let unseparated: string | undefined;
  let rest = line;
  for (let end = endOfCall(rest); end !== undefined; end = endOfCall(rest)) {
    parts.push(rest.slice(0, end));
    const [gap = ""] = /^[ \t;]*/.exec(rest.slice(end)) ?? [];
    rest = rest.slice(end + gap.length);
    if (gap !== "" && COMMENT_MARK.test(rest)) return { parts, unseparated, comment: rest };
    if (!gap.includes(";")) unseparated ??= /^[^\s(]+/.exec(rest)?.[0];
  }
  return { parts: rest === "" ? parts : [...parts, rest], unseparated };
}

/** Parentheses that are balanced belong to the text, as in `write(a.js, open(); read(x))`. */
function endOfCall(text: string): number | undefined {
  if (!CALL.test(text) || text.includes("\n")) return undefined;
  let depth = 0;
  for (const { 0: sign, index } of text.matchAll(/[()]/g)) {
    depth += sign === "(" ? 1 : -1;
    if (depth === 0) return index + 1;
  }
  return undefined;
}

/** Parses the call at `start` of a longer text, where it ends with its matching parenthesis. Undefined if there is no call. */
export function callAt(text: string, start: number): { call: Statement; end: number } | undefined {
  const rest = text.slice(start);
  if (!CALL.test(rest)) return undefined;
  const [line = ""] = rest.split("\n", 1);
  const length = endOfCall(line);
  if (length === undefined) throw new Problem("this parenthesis is never closed", start + rest.indexOf("("));
  try {
    return { call: parseCall(line.slice(0, length)) as Statement, end: start + length };
  } catch (error) {
    throw error instanceof Problem ? new Problem(error.message, start + (error.position ?? 0)) : error;
  }
}

/** Returns a statement that means the same as the call, with its arguments in quotes. */
export function quotedCall(text: string): string {
  const call = parseCall(text);
  const request = call?.kind === "step" ? call.step : call;
  const path = JSON.stringify(request && "path" in request ? request.path : "");
  if (request?.kind === "write" && "text" in request.body)
    return `write ${path} --text ${JSON.stringify(request.body.text)}`;
  return `${request?.kind === "rm" ? "rm" : "read"} ${path}`;
}
