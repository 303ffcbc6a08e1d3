/** Describes the routes for files. */

import { z } from "@hono/zod-openapi";
import {
  BAD,
  Committed,
  Digest,
  DOWN,
  Id,
  IdempotencyKey,
  json,
  LARGE,
  LATE,
  Limit,
  Mode,
  type Operations,
  Path,
  Problem,
  ReadQuery,
  Refused,
  Size,
  Staged,
  WRITTEN,
  WriteQuery,
} from "./schemas.js";

const Tag = z.string().describe("The file's ETag: its digest in quotes.");
const Octets = z.string().meta({ format: "binary" });
const BODY = { content: { "application/octet-stream": { schema: Octets } } };

const Stat = z
  .object({
    path: Path,
    size: Size,
    digest: Digest,
    version: Id,
    modifiedAt: z.int().describe("Milliseconds since the Unix epoch."),
    type: z.string().optional().describe("The file's content type."),
    mode: Mode.optional(),
  })
  .openapi("File");
const ListQuery = z
  .object({
    prefix: z.string().describe("List only files whose path begins with this prefix."),
    after: z.string().describe("List only files whose path sorts after this one."),
    limit: Limit,
  })
  .partial();

const Conditions = z
  .object({
    "if-match": z.string().describe("The file must have one of these ETags. With *, the file must exist."),
    "if-none-match": z.string().describe("The file must have none of these ETags. With *, the file must not exist."),
    "if-unmodified-since": z.string().describe("The file's `last-modified` must equal this date."),
  })
  .partial();
const Declared = z
  .object({
    "content-type": z.string().describe("Stored with the file."),
    "content-digest": z
      .string()
      .describe("`sha-256=:BASE64:`, or the same with `sha-512`. The upload is refused if its digest differs."),
  })
  .partial();
const Reading = z
  .object({
    range: z.string().describe("One byte range. A request for several ranges returns the whole file."),
    "if-range": z.string(),
    "if-modified-since": z.string().describe("The `last-modified` of the client's cached copy."),
  })
  .partial()
  .extend(Conditions.shape);

const CONDITION = { 412: json(Problem, "A precondition failed, either before the write or at commit.") };
const ABSENT = { 404: json(Problem, "The file does not exist.") };
const SLOW = { 408: json(Problem, "The request body arrived too slowly.") };

const Wrote = Committed.extend({ path: Path, size: Size, digest: Digest, etag: Tag });

export const fileOperations: Operations = {
  listFiles: {
    summary: "List files",
    description: "Returns one page of files, sorted by path.",
    request: { query: ListQuery.extend(ReadQuery.partial().shape) },
    responses: {
      200: json(
        z.object({ files: z.array(Stat), next: ListQuery.optional() }),
        "A page of files. `next` is the query for the next page.",
      ),
      ...BAD,
      ...DOWN,
      ...LATE,
    },
  },
  readFile: {
    summary: "Read a file, or a byte range of it",
    request: { params: z.object({ path: Path }), query: ReadQuery.partial(), headers: Reading },
    responses: {
      200: { description: "The content of the file.", ...BODY },
      206: { description: "The requested range.", ...BODY },
      304: { description: "The client's cached copy is up to date." },
      416: json(Problem, "The range starts beyond the end of the file."),
      ...ABSENT,
      ...CONDITION,
      ...BAD,
      ...DOWN,
      ...LATE,
    },
  },
  writeFile: {
    summary: "Write a file",
    description: "The write is a transaction of its own.",
    request: {
      params: z.object({ path: Path }),
      query: WriteQuery,
      headers: Conditions.extend(Declared.shape).extend(IdempotencyKey.shape),
      body: BODY,
    },
    responses: {
      ...WRITTEN,
      200: json(Wrote, "Committed and durable on every replica."),
      201: json(Wrote, "Committed, and the file is new. Returned only with `if-none-match: *`."),
      415: json(Problem, "The request has a content-encoding, which is not supported."),
      ...CONDITION,
      ...SLOW,
      ...BAD,
      ...LARGE,
      503: json(Refused, "Aborted: a required node is down, or the disk is full."),
    },
  },
  deleteFile: {
    summary: "Delete a file",
    description: "The deletion is a transaction of its own.",
    request: { params: z.object({ path: Path }), query: WriteQuery, headers: Conditions.extend(IdempotencyKey.shape) },
    responses: { ...WRITTEN, ...ABSENT, ...CONDITION, ...BAD },
  },
  stageContent: {
    summary: "Stage file content for a later transaction",
    description: "A `writeFile` operation must use the staged content within ten minutes.",
    request: { headers: Declared.omit({ "content-type": true }), body: BODY },
    responses: {
      201: json(Staged, "Pass this object as the `content` of a `writeFile` operation."),
      415: json(Problem, "The request has a content-encoding, which is not supported."),
      ...SLOW,
      ...BAD,
      ...LARGE,
      ...DOWN,
    },
  },
  releaseContent: {
    summary: "Discard staged file content",
    request: { params: z.object({ id: z.string() }) },
    responses: {
      200: json(z.object({ released: z.string() }), "The content was discarded, or did not exist."),
      ...BAD,
    },
  },
};
