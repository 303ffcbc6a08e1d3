/** Routes for files: bodies stream through, and preconditions hold when a write commits. */

import { z } from "@hono/zod-openapi";
import type { Cluster } from "../../../api/cluster/cluster.js";
import { AyesError } from "../../../api/errors.js";
import type { FileStat, ListFilesQuery, StagedContent } from "../../../api/files.js";
import type { Result, TransactOptions } from "../../../api/operations.js";
import { sha256 } from "../../../encoding/file-contents.js";
import { type Sent, send, stage } from "../../../encoding/file-sources.js";
import { isStaged } from "../../../transactions/files/files.js";
import { checkPath } from "../../../validation/file-paths.js";
import { type Answer, answerToResult, ok } from "../protocol/answers.js";
import {
  checksFor,
  isBare,
  isConditional,
  notMet,
  type Preconditions,
  preconditionsIn,
  requireWritable,
  tagOf,
} from "../protocol/preconditions.js";
import { digestField, representationFor } from "../protocol/representation.js";
import {
  numberOf,
  queryOf,
  READ_FIELDS,
  type Request,
  readOptionsOf,
  WRITE_FIELDS,
  writeOptionsFrom,
} from "../protocol/request.js";
import { sendFile } from "../protocol/send-file.js";
import { declaredIn } from "../protocol/upload-headers.js";
import { type ClusterServed, fromQuery, type Route } from "../route.js";
import {
  BAD,
  Committed,
  Digest,
  DOWN,
  Id,
  json,
  LARGE,
  LATE,
  Limit,
  Mode,
  Path,
  Problem,
  ReadQuery,
  Refused,
  Size,
  Staged,
  WRITTEN,
  WriteQuery,
} from "../schemas.js";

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
    "content-digest": z.string().describe("`sha-256=:BASE64:`. The upload is refused if its digest differs."),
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

export const fileRoutes: readonly Route<ClusterServed>[] = [
  {
    operationId: "listFiles",
    method: "get",
    path: "/v1/files",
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
    async answer(request, { cluster }) {
      const query = queryOf(request, ["prefix", "after", "limit", ...READ_FIELDS]);
      const { prefix, after, limit } = query;
      const asked = { prefix, after, limit: numberOf(limit) } as ListFilesQuery;
      return ok(await cluster.files.list(asked, readOptionsOf(query)));
    },
  },
  {
    operationId: "readFile",
    method: "get",
    path: "/v1/files/{path}",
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
    answer: (request, served, path) => read(request, served, checkPath(path)),
  },
  {
    operationId: "writeFile",
    method: "put",
    path: "/v1/files/{path}",
    summary: "Write a file",
    description: "The write is a transaction of its own.",
    request: {
      params: z.object({ path: Path }),
      query: WriteQuery,
      headers: Conditions.extend(Declared.shape),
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
    answer: (request, served, path) => write(request, served, checkPath(path)),
  },
  {
    operationId: "deleteFile",
    method: "delete",
    path: "/v1/files/{path}",
    summary: "Delete a file",
    description: "The deletion is a transaction of its own.",
    request: { params: z.object({ path: Path }), query: WriteQuery, headers: Conditions },
    responses: { ...WRITTEN, ...ABSENT, ...CONDITION, ...BAD },
    answer: (request, served, path) => remove(request, served, checkPath(path)),
  },
  {
    operationId: "stageContent",
    method: "post",
    path: "/v1/contents",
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
    async answer(request, { cluster, bodies }) {
      queryOf(request, []);
      const { type: _type, ...declared } = declaredIn(request.env.incoming.headers);
      const staged = await bodies.take(request.env, (pieces) => stage(cluster.traffic, pieces, declared));
      return { status: 201, body: staged, headers: { location: `/v1/contents/${staged.staged}` } };
    },
  },
  {
    operationId: "releaseContent",
    method: "delete",
    path: "/v1/contents/{id}",
    summary: "Discard staged file content",
    request: { params: z.object({ id: z.string() }) },
    responses: {
      200: json(z.object({ released: z.string() }), "The content was discarded, or did not exist."),
      ...BAD,
    },
    answer: fromQuery([], async (_, { cluster }, id) => {
      await cluster.traffic.dropUpload(id);
      return { released: id };
    }),
  },
];

async function read(request: Request, { cluster, patienceMs }: ClusterServed, path: string): Promise<Response> {
  const options = readOptionsOf(queryOf(request, READ_FIELDS));
  const { headers } = request.env.incoming;
  if (request.req.method === "HEAD") {
    const { range: _range, ...others } = headers;
    const { status, headers: about } = representationFor(others, await cluster.files.stat(path, options));
    return new Response(null, { status, headers: about });
  }
  const file = await cluster.traffic.openFile(path, options);
  try {
    const representation = representationFor(headers, file);
    if (representation.status !== 304)
      return await sendFile(request.env, cluster.traffic, file, representation, patienceMs);
    return new Response(null, representation);
  } finally {
    await cluster.traffic.closeFile(file.id);
  }
}

async function write(request: Request, { cluster, bodies }: ClusterServed, path: string): Promise<Answer> {
  const { headers } = request.env.incoming;
  const options = writeOptionsFrom(queryOf(request, WRITE_FIELDS));
  const { type, ...declared } = declaredIn(headers);
  const conditions = preconditionsIn(headers);
  const checks = await checksOf(cluster, conditions, path, options);
  const { traffic } = cluster;
  const sent = await bodies.take(request.env, (pieces) => send(traffic, pieces, declared));
  try {
    const operation = { op: "writeFile", path, content: sent, ...(type !== undefined && { type }) } as const;
    const result = await cluster.transact([operation], { ...options, checks });
    return answerToWrite(path, result, { sent, conditions });
  } finally {
    // Without effect if the transaction has taken the upload.
    if (isStaged(sent)) await traffic.dropUpload(sent.staged).catch(() => undefined);
  }
}

/** The transaction finds out whether the file exists. */
async function remove(request: Request, { cluster }: ClusterServed, path: string): Promise<Answer> {
  const options = writeOptionsFrom(queryOf(request, WRITE_FIELDS));
  const conditions = preconditionsIn(request.env.incoming.headers);
  const checks = await checksOf(cluster, conditions, path, options);
  return answerToChange(path, await cluster.files.delete(path, { ...options, checks }), conditions);
}

/**
 * Converts preconditions to checks for the commit. One that already fails is refused before the bytes come, except under an
 * id of the client's own: that transaction may have committed, and then gets the same answer again.
 */
async function checksOf(
  cluster: Cluster,
  conditions: Preconditions,
  path: string,
  { id }: TransactOptions,
): Promise<ReturnType<typeof checksFor>> {
  if (!isConditional(conditions)) return [];
  if (isBare(conditions) && id !== undefined) return checksFor(conditions, path, undefined);
  const found = await statOf(cluster, path);
  requireWritable(conditions, path, found);
  return checksFor(conditions, path, found);
}

async function statOf(cluster: Cluster, path: string): Promise<FileStat | undefined> {
  try {
    return await cluster.files.stat(path);
  } catch (error) {
    if (error instanceof AyesError && error.code === "not-found") return undefined;
    throw error;
  }
}

type Written = { sent: Sent; conditions: Preconditions };

/** 201 only where it is certain that the file is new: with `if-none-match: *`. */
function answerToWrite(path: string, result: Result, { sent, conditions }: Written): Answer {
  if (result.outcome !== "committed") return answerToChange(path, result, conditions);
  const { size, digest } = describeSent(sent);
  const etag = tagOf({ digest });
  const status = conditions.noneMatch === "*" ? 201 : 200;
  const headers = { etag, "repr-digest": digestField({ digest }), "x-ayes-version": encodeURIComponent(result.txn) };
  return { status, body: { ...result, path, size, digest, etag }, headers };
}

function answerToChange(path: string, result: Result, conditions: Preconditions): Answer {
  const isRefused = result.outcome === "aborted" && result.why.code === "check-failed" && result.why.file === path;
  if (isRefused && isConditional(conditions)) throw notMet(path, "the file changed before the write could commit");
  return answerToResult(result);
}

function describeSent(sent: Sent): Pick<StagedContent, "size" | "digest"> {
  return isStaged(sent) ? sent : { size: sent.length, digest: sha256(sent).toString("hex") };
}
