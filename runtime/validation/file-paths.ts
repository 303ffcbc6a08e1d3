/** Checks paths of files, and turns them into the form of the core. */

import { FILES, fileKey } from "../../actors/data/file.js";
import { afterKey, prefixRange } from "../../actors/data/key-order.js";
import type { KeyRange } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import { bytesBeyond } from "../support/json-shape.js";
import { mustBe, requireWellFormed } from "./expectations.js";

/** Checks a path: relative, in NFC, of 1 to 1,024 bytes in UTF-8. It can name nothing outside of a folder. */
export function checkPath(path: unknown, name = "the path"): string {
  const text = checkText(path, name);
  if (text === "") throw new AyesError("invalid", `${name} must not be empty`);
  if (text.startsWith("/")) throw new AyesError("invalid", `${name} must be relative, so it cannot start with /`);
  for (const part of text.split("/")) {
    if (part === "") throw new AyesError("invalid", `${name} has an empty segment (a double or trailing /)`);
    if (part === "." || part === "..") throw new AyesError("invalid", `${name} must not contain the segment "${part}"`);
  }
  return text;
}

/** Checks a prefix of paths, which need not be a path. */
export function checkPathPrefix(prefix: unknown = ""): string {
  return checkText(prefix, "the prefix");
}

/** The range of rows of all files whose paths begin with a prefix, after one of them. */
export function rangeOfFiles(prefix: string, after?: string): KeyRange {
  const range = prefix === "" ? FILES : prefixRange(fileKey(prefix));
  return after === undefined ? range : { ...range, start: afterKey(fileKey(after)) };
}

function checkText(text: unknown, name: string): string {
  if (typeof text !== "string") throw mustBe(name, "a string", text);
  requireWellFormed(text, name);
  if (text.includes("\0")) throw new AyesError("invalid", `${name} contains a NUL character`);
  const normal = text.length > LIMITS.pathBytes ? text : text.normalize("NFC");
  if (!bytesBeyond(normal, LIMITS.pathBytes)) return normal;
  throw new AyesError("too-large", `${name} has ${Buffer.byteLength(normal)} bytes; the limit is ${LIMITS.pathBytes}`);
}

/** A missing file is an error for a read and for a deletion, although a missing key is not. */
export function noFile(path: string): AyesError {
  return new AyesError("not-found", `file ${JSON.stringify(path)} does not exist`, { file: path });
}
