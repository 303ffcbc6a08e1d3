/** Parses a line of an import. A mistake names its line, and is found before anything of it is written. */

import { OWN } from "../../../actors/data/key-order.js";
import type { ConstraintRules } from "../../../runtime/api/cluster/constraints.js";
import { AyesError } from "../../../runtime/api/errors.js";
import type { Key, Operation } from "../../../runtime/api/operations.js";
import { NotJson, parseExactly } from "../../../runtime/encoding/text/json.js";
import { Unreadable } from "../../../runtime/encoding/text/unreadable.js";
import { reviveValue } from "../../../runtime/encoding/values.js";
import { checkConstraint } from "../../../runtime/validation/constraints.js";
import { checkPath } from "../../../runtime/validation/file-paths.js";
import { refuseSeconds } from "../../../runtime/validation/numbers.js";
import { checkTransaction, requireFields, requireObject } from "../../../runtime/validation/transactions.js";
import { Problem } from "../../terminal/problem.js";
import { EXPORT_FORMAT } from "../export/header.js";
import type { FoundObject } from "./objects.js";

/** A file whose bytes are in the lines that follow. */
export type LargeFile = { path: string; size: number; digest: string; type?: string; modifiedAt?: number };

export type Asked =
  /** The beginning and the end of an export. */
  | { kind: "begin" }
  | { kind: "end" }
  /** The last line of a scan. `more`: it was cut off at its limit. */
  | { kind: "page"; more: boolean }
  /** `expired`: there is nothing to write any more. */
  | { kind: "operation"; operation: Operation; expired?: true }
  | { kind: "file"; file: LargeFile }
  /** A file with the bytes of an earlier one, and with attributes of its own. */
  | { kind: "copy"; source: string; file: Omit<LargeFile, "size" | "digest"> }
  | { kind: "more"; bytes: Uint8Array }
  | { kind: "constraint"; constraint: { prefix: Key; rules: ConstraintRules } };

type Fields = Record<string, unknown>;
type Flaw = { number: number; flaw: string };

/** Earlier releases export the rows of files in a database as keys with these prefixes. */
const OF_FILES = ["chunk/", "content", "file/"].map((name) => OWN + name);
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
const KNOWN =
  "expected a key, a file or a constraint in the format of `ayes export`. " +
  "To import your own records, add an option such as --key 'users/{id}'";
/** Fields that a read prints beside the value. An imported key gets the version of its own transaction. */
const READ_FIELDS = ["version", "replica", "read", "waited", "found"];

/** Throws a `Problem` that names the line. */
export function askedBy(found: FoundObject): Asked {
  const wrong = (number: number, flaw: string) => new Problem(`line ${number}: ${flaw}`);
  if (found.flaw !== undefined) throw wrong(found.number, found.flaw);
  try {
    return understood(requireObject(parseExactly(found.text), "the line"));
  } catch (error) {
    const { number, flaw } = flawIn(found, error);
    const isLine = error instanceof NotJson && found.begun === undefined;
    throw wrong(number, (isLine ? causeOf(found.text, number) : undefined) ?? flaw);
  }
}

/** Finds the line of a mistake in an object. */
export function flawIn({ number, begun = number }: Pick<FoundObject, "number" | "begun">, error: unknown): Flaw {
  // Cuts off the place in a list of operations, which the file does not have.
  const flaw = (error as Error).message.replace("operations[0].", "");
  return { number: error instanceof Unreadable ? begun + error.where.line - 1 : begun, flaw };
}

/** Guesses the cause when a line is not JSON. */
function causeOf(text: string, number: number): string | undefined {
  const line = text.trim();
  if (/^\{.*\},$/.test(line))
    return "the object is followed by a comma. Remove the commas: sed 's/,$//' FILE | ayes import";
  const isTable = number === 1 && /^[^{[<\0]*[,;\t]/.test(line);
  if (isTable) return "the input looks like CSV. Say which columns form the key, for example --key 'stock/{sku}'";
  return undefined;
}

function understood(line: Fields): Asked {
  if ("key" in line) return put(line);
  if ("file" in line) return file(line);
  if ("constraint" in line) return { kind: "constraint", constraint: checkConstraint(line.constraint) };
  if ("more" in line) return { kind: "more", bytes: bytesOf(line.more) };
  if ("end" in line) return { kind: "end" };
  if ("page" in line) return { kind: "page", more: requireObject(line.page, "page").more === true };
  if (!("export" in line)) throw new AyesError("invalid", KNOWN);
  const { format } = requireObject(line.export, "export");
  if (typeof format === "number" && format <= EXPORT_FORMAT) return { kind: "begin" };
  throw new AyesError(
    "other-version",
    `export format ${format} is not supported. Use the version of Ayes that wrote the export`,
  );
}

function put(line: Fields): Asked {
  if (typeof line.key === "string" && OF_FILES.some((prefix) => String(line.key).startsWith(prefix)))
    throw new AyesError(
      "invalid",
      "a release before 0.7.0 wrote this export, and could not export the files. Export the database again with this release",
    );
  for (const field of READ_FIELDS) if (field in line) delete line[field];
  requireFields(line, ["key", "value", "bytes", "expiresAt"], "the line");
  if ("value" in line === "bytes" in line)
    throw new AyesError("invalid", 'a line with "key" must have exactly one of "value" and "bytes"');
  const value = "bytes" in line ? bytesOf(line.bytes) : reviveValue(line.value);
  const operation: Operation = { op: "put", key: line.key as Key, value };
  if (line.expiresAt === undefined) return checked(operation);
  if (typeof line.expiresAt !== "number")
    throw new AyesError("invalid", '"expiresAt" must be a number of milliseconds since 1970');
  if (refuseSeconds(line.expiresAt, '"expiresAt"') <= Date.now())
    return { kind: "operation", operation, expired: true };
  return checked({ ...operation, expiresAt: Math.ceil(line.expiresAt) });
}

function file(line: Fields): Asked {
  requireFields(line, ["file", "bytes", "type", "modifiedAt", "copyOf", "size", "digest"], "the line");
  const { file: path, type, modifiedAt, copyOf, size, digest } = line as { file: string } & Partial<LargeFile> & Fields;
  if (copyOf !== undefined && (type ?? modifiedAt) === undefined)
    return checked({ op: "copyFile", path, source: copyOf as string });
  const about = { path, ...(type !== undefined && { type }), ...(modifiedAt !== undefined && { modifiedAt }) };
  const isLarge = !("bytes" in line);
  const content = isLarge ? "" : bytesOf(line.bytes);
  const small = checked({ op: "writeFile", content, ...about });
  if (copyOf !== undefined) return { kind: "copy", source: checkPath(copyOf, "copyOf"), file: about };
  if (!isLarge) return small;
  if (typeof size === "number" && typeof digest === "string") return { kind: "file", file: { ...about, size, digest } };
  throw new AyesError("invalid", 'a line with "file" must have either "bytes", or "size" and "digest"');
}

/** Checks an operation as the cluster will, so that the mistake names a line. */
function checked(operation: Operation): Asked {
  checkTransaction([operation]);
  return { kind: "operation", operation };
}

function bytesOf(text: unknown): Uint8Array {
  if (typeof text === "string" && BASE64.test(text) && text.length % 4 === 0) return Buffer.from(text, "base64");
  throw new AyesError("invalid", "binary content must be a base64 string");
}
