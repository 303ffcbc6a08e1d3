/** Lists files: turns their rows into what programs see. */

import { type FileRow, fileKey, pathIn } from "../../../actors/data/file.js";
import type { FilePage, FileStat, ListFilesQuery } from "../../api/files.js";
import { DEFAULT_ENTRIES, LIMITS } from "../../api/limits.js";
import type { Entry, ReadResult, ScanPage, ScanQuery } from "../../api/reads.js";
import { statOf } from "../../encoding/file-contents.js";
import { compact } from "../../support/defined-properties.js";
import { checkPath, checkPathPrefix, noFile, rangeOfFiles } from "../../validation/file-paths.js";
import { checkInteger } from "../../validation/numbers.js";
import { requireFields, requireObject } from "../../validation/transactions.js";

/** Where a file is to be read, with its path in its proper form. */
export function rowKey(path: string): { path: string; key: string } {
  const checked = checkPath(path);
  return { path: checked, key: fileKey(checked) };
}

export function statIn(path: string, { value, version }: Pick<ReadResult, "value" | "version">): FileStat {
  if (value === undefined) throw noFile(path);
  return statOf(path, version ?? "", value as FileRow);
}

/** Converts a query for files to a scan of their keys. Throws `invalid`. */
export function scanFor(query: unknown = {}): ScanQuery {
  const record = requireObject(query, "the query");
  requireFields(record, ["prefix", "after", "limit"], "the query");
  const { after, limit: given = DEFAULT_ENTRIES } = record;
  const limit = checkInteger(given, "limit", 1, LIMITS.pageEntries);
  const from = after === undefined ? undefined : checkPath(after, "after");
  return { ...rangeOfFiles(checkPathPrefix(record.prefix), from), limit };
}

export function filesIn({ prefix, limit }: ListFilesQuery, { entries, next }: ScanPage): FilePage {
  const files = entries.flatMap(fileIn);
  const last = files.at(-1);
  if (next === undefined || !last) return { files };
  return { files, next: compact({ prefix, after: last.path, limit }) };
}

function fileIn({ key, value, version }: Entry): FileStat[] {
  const path = typeof key === "string" ? pathIn(key) : undefined;
  return path === undefined ? [] : [statOf(path, version, value as FileRow)];
}
