/** Checks operations and checks on files, and turns them into the form of the core and back. */

import { type FileRow, fileKey, pathIn, type RowOperation } from "../../actors/data/file.js";
import type { Check as CoreCheck, ClientOperation as CoreOperation, Key } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import type { FileCheck, FileOperation, StagedContent } from "../api/files.js";
import { LIMITS } from "../api/limits.js";
import type { Operation } from "../api/operations.js";
import { type Content, describedBy, inlineContent } from "../encoding/file-contents.js";
import { mustBe, requireWellFormed } from "./expectations.js";
import { checkPath } from "./file-paths.js";

/** Finds a staged content by its name. */
export type ContentOf = (staged: string) => Content;

/** Receives each staged content of a transaction, with the key of its file. */
export type OnStaged = (key: Key, content: StagedContent) => unknown;

export const FILE_OPERATION_FIELDS: Record<FileOperation["op"], readonly string[]> = {
  writeFile: ["op", "path", "content", "type", "modifiedAt", "mode"],
  copyFile: ["op", "path", "source"],
  deleteFile: ["op", "path"],
};

/** Stands in for a staged content in the row of its file, because only the engine knows what is staged. */
const SOMETHING_STAGED: Content = { size: 0, digest: "", inline: "" };

const TYPE = /^[\x21-\x7e](?:[\x20-\x7e]{0,253}[\x21-\x7e])?$/;

export function isFileOperation<Other extends { op?: unknown }>(
  operation: Other | FileOperation,
): operation is FileOperation {
  return isFileOperationName(operation.op);
}

/** Whether this is an operation on a file whose kind carries a content, or names another file as its source. */
export function hasField<Name extends "content" | "source">(
  operation: Operation,
  name: Name,
): operation is Extract<FileOperation, Record<Name, unknown>> {
  return isFileOperation(operation) && FILE_OPERATION_FIELDS[operation.op].includes(name);
}

export function isFileOperationName(op: unknown): op is FileOperation["op"] {
  return typeof op === "string" && Object.hasOwn(FILE_OPERATION_FIELDS, op);
}

/** Checks an operation, whose fields are known already, for the core. */
export function checkFileOperation(
  op: FileOperation["op"],
  record: Record<string, unknown>,
  name: string,
  onStaged: OnStaged,
): RowOperation {
  const path = checkPath(record.path, `${name}.path`);
  const key = fileKey(path);
  switch (op) {
    case "writeFile":
      return { op: "put", key, value: JSON.stringify(checkRow(record, name, (content) => onStaged(key, content))) };
    case "copyFile": {
      const source = checkPath(record.source, `${name}.source`);
      if (source === path) throw new AyesError("invalid", `${name} copies ${JSON.stringify(path)} to itself`);
      return { op: "copy", key, source: fileKey(source) };
    }
    case "deleteFile":
      return { op: "del", key };
  }
}

/** Replaces the stand-in for a staged content. The order of the fields is part of a stored fingerprint. */
export function withContent(operation: CoreOperation, content: Content): CoreOperation {
  const { type, modified, mode } = JSON.parse(String(Object(operation).value)) as FileRow;
  return { op: "put", key: operation.key, value: JSON.stringify({ ...content, type, modified, mode }) };
}

function checkRow(
  record: Record<string, unknown>,
  name: string,
  onStaged: (content: StagedContent) => unknown,
): FileRow {
  const { modifiedAt, type, mode } = record;
  return {
    ...checkContent(record.content, `${name}.content`, onStaged),
    ...(type !== undefined && { type: checkType(type, `${name}.type`) }),
    ...(modifiedAt !== undefined && { modified: checkInstant(modifiedAt, `${name}.modifiedAt`) }),
    ...(mode !== undefined && { mode: checkMode(mode, `${name}.mode`) }),
  };
}

/** A file in a check: the key of its row. */
export function checkCheckedPath(path: unknown, name: string): Key {
  return fileKey(checkPath(path, name));
}

/** The content type of a file. */
export function checkType(type: unknown, name = "type"): string {
  if (typeof type === "string" && TYPE.test(type)) return type;
  throw mustBe(name, "a content type such as text/plain", type);
}

/** An operation of the core as programs write it, without staged bytes. */
export function shownOperation(operation: CoreOperation): FileOperation | undefined {
  const path = pathIn(operation.key);
  return path === undefined ? undefined : shownAt(path, operation as RowOperation);
}

function shownAt(path: string, operation: RowOperation): FileOperation {
  if (operation.op === "copy") return { op: "copyFile", path, source: pathIn(operation.source) ?? "" };
  if (operation.op === "del") return { op: "deleteFile", path };
  const { size, digest, type, modified, mode, inline } = JSON.parse(String(operation.value)) as FileRow;
  return {
    op: "writeFile",
    path,
    content: inline === undefined ? { staged: "", size, digest } : new Uint8Array(Buffer.from(inline, "base64")),
    ...describedBy({ type, modifiedAt: modified, mode }),
  };
}

/** A check on a file as programs write it. */
export function shownFileCheck(check: CoreCheck): FileCheck | undefined {
  if (!("key" in check) || check.is === "equals") return undefined;
  const path = pathIn(check.key);
  if (path === undefined) return undefined;
  return check.is === "version" ? { path, is: check.is, version: check.version } : { path, is: check.is };
}

function checkContent(content: unknown, name: string, onStaged: (content: StagedContent) => unknown): Content {
  if (typeof content === "string") requireWellFormed(content, name);
  const bytes = typeof content === "string" ? Buffer.from(content) : content;
  if (bytes instanceof Uint8Array) {
    if (bytes.length <= LIMITS.inlineBytes) return inlineContent(bytes);
    throw new AyesError(
      "too-large",
      `${name} has ${bytes.length} bytes; the limit for inline content is ${LIMITS.inlineBytes}`,
      { next: "upload larger content with files.stage() first, or use files.write()" },
    );
  }
  const { staged } = Object(content) as { staged?: unknown };
  if (typeof staged !== "string") throw mustBe(name, "a Uint8Array, a string or the result of files.stage()", content);
  onStaged(content as StagedContent);
  return SOMETHING_STAGED;
}

/** Checks permissions. Bits such as setuid are refused. */
function checkMode(mode: unknown, name: string): number {
  if (typeof mode === "number" && Number.isInteger(mode) && mode >= 0 && mode <= 0o777) return mode;
  throw mustBe(name, "permissions from 0 to 0o777", mode);
}

function checkInstant(instant: unknown, name: string): number {
  // The `mtimeMs` of `fs.stat` has a fraction, which Node rounds for `mtime`.
  if (typeof instant === "number" && instant >= 0 && instant <= Number.MAX_SAFE_INTEGER) return Math.round(instant);
  throw mustBe(name, "a time in milliseconds since 1970", instant);
}
