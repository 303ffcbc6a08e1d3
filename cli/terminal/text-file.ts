/** Reads small text files, and throws for bytes that are no text. */

import { existsSync } from "node:fs";
import { decode } from "../../runtime/encoding/text/decoding.js";
import { Unreadable } from "../../runtime/encoding/text/unreadable.js";
import { readOptionFile } from "./input.js";
import { orProblem, Problem } from "./problem.js";
import { reason } from "./values.js";

/** `what` stands before the name of the file in an error: "the token file". */
export function readTextFile(what: string, path: string): string {
  if (/\bayes_[\w-]{32,}/.test(path) && !existsSync(path))
    throw new Problem(`expected the path of ${what}, but got a token. Save the token in a file, or set AYES_TOKEN`);
  const bytes = orProblem(`cannot read ${what} ${JSON.stringify(path)}`, () => readOptionFile(path), reason);
  return textOf(bytes, path);
}

/** Decodes the bytes of a file. */
export function textOf(bytes: Uint8Array, path: string): string {
  try {
    return decode(bytes);
  } catch (error) {
    if (!(error instanceof Unreadable)) throw error;
    throw new Problem(`${path}:${error.where.line}: ${error.message}`);
  }
}
