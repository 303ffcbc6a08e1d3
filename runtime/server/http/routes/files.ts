/** Routes for files: bodies stream through, and preconditions hold when a write commits. */

import type { ReturningCluster } from "../../../api/cluster/cluster.js";
import { AyesError } from "../../../api/errors.js";
import type { FileStat, ListFilesQuery, StagedContent } from "../../../api/files.js";
import type { Result, TransactOptions } from "../../../api/operations.js";
import { sha256 } from "../../../encoding/file-contents.js";
import { type Sent, send, stage } from "../../../encoding/file-sources.js";
import { isStaged } from "../../../transactions/files/files.js";
import { checkPath } from "../../../validation/file-paths.js";
import { type Answer, answerToResult, ok } from "../protocol/answers.js";
import { outcomeOf, type RequestWrites, unlessUncommitted, writesOf } from "../protocol/idempotency-key.js";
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
import { numberOf, readOptionsOf, writeOptionsFrom } from "../protocol/request.js";
import { sendFile } from "../protocol/send-file.js";
import { declaredIn } from "../protocol/upload-headers.js";
import type { FilesServed, Input, Route } from "../route.js";
import * as s from "../schema.js";
import * as shared from "./schemas.js";

const OCTETS = "application/octet-stream";
const Stat = s.object(
  { path: shared.Path, ...shared.CONTENT, version: shared.Id, modifiedAt: shared.Time },
  { type: s.text("The file's content type."), mode: shared.Mode },
);
const LISTING = {
  prefix: s.text("List only files whose path begins with this prefix."),
  after: s.text("List only files whose path sorts after this one."),
  limit: shared.Limit,
};
const Page = s.object({ files: s.list(s.named("File", Stat)) }, { next: s.partial(LISTING) });
const ETag = s.text("The file's ETag: its digest in quotes.");
const Wrote = s.object({ ...shared.COMMITTED, path: shared.Path, ...shared.CONTENT, etag: ETag }, shared.POSITION);

const CONDITIONS = {
  "if-match": s.text("The file must have one of these ETags. With *, the file must exist."),
  "if-none-match": s.text("The file must have none of these ETags. With *, the file must not exist."),
  "if-unmodified-since": s.text("The file's `last-modified` must equal this date."),
};
const DIGEST = {
  "content-digest": s.text(
    "`sha-256=:BASE64:`, or the same with `sha-512`. The upload is refused if its digest differs.",
  ),
};
const ABSENT = { 404: "The file does not exist." };
const UNMET = { 412: "A precondition failed, either before the write or at commit." };
const BAD_UPLOAD = {
  408: "The request body arrived too slowly.",
  415: "The request has a content-encoding, which is not supported.",
};

export const fileRoutes: readonly Route<FilesServed>[] = [
  {
    operationId: "listFiles",
    summary: "List files",
    method: "get",
    path: "/v1/files",
    query: s.partial({ ...LISTING, ...shared.READ_OPTIONS }),
    responses: {
      200: s.json(Page, "A page of files, sorted by path. `next` is the query for the next page."),
      ...shared.LATE,
    },
    async answer({ query }, { cluster }) {
      const { prefix, after, limit } = query;
      const asked = { prefix, after, limit: numberOf(limit) } as ListFilesQuery;
      return ok(await cluster.files.list(asked, readOptionsOf(query)));
    },
  },
  {
    operationId: "readFile",
    summary: "Read a file, or a byte range of it",
    method: "get",
    path: "/v1/files/{path}",
    query: s.partial(shared.READ_OPTIONS),
    headers: {
      range: s.text("One byte range. A request for several ranges returns the whole file."),
      "if-range": s.text("The range applies only if the file has this ETag."),
      "if-modified-since": s.text("The `last-modified` of the client's cached copy."),
      ...CONDITIONS,
    },
    responses: {
      200: s.media(OCTETS, shared.Octets, "The content of the file, with its stored content type."),
      206: s.media(OCTETS, shared.Octets, "The requested range."),
      304: { description: "The client's cached copy is up to date." },
      412: "A precondition failed.",
      416: "The range starts beyond the end of the file.",
      ...ABSENT,
      ...shared.LATE,
    },
    answer: (input, served) => read(input, served, checkPath(input.subject)),
  },
  {
    operationId: "writeFile",
    summary: "Write a file",
    description: "The write is a transaction of its own.",
    method: "put",
    path: "/v1/files/{path}",
    target: "conditional",
    query: s.partial(shared.WRITE_OPTIONS),
    headers: { ...CONDITIONS, "content-type": s.text("Stored with the file."), ...DIGEST, ...shared.IDEMPOTENCY_KEY },
    rawBody: { [OCTETS]: shared.Octets },
    responses: {
      ...shared.WRITTEN,
      200: s.json(Wrote, shared.DURABLE),
      201: s.json(Wrote, "Committed, and the file is new. Returned only with `if-none-match: *`."),
      ...UNMET,
      ...BAD_UPLOAD,
    },
    answer: (input, served) => write(input, served, checkPath(input.subject)),
  },
  {
    operationId: "deleteFile",
    summary: "Delete a file",
    description: "The deletion is a transaction of its own.",
    method: "delete",
    path: "/v1/files/{path}",
    target: "conditional",
    query: s.partial(shared.WRITE_OPTIONS),
    headers: { ...CONDITIONS, ...shared.IDEMPOTENCY_KEY },
    responses: { ...shared.WRITTEN, ...ABSENT, ...UNMET },
    answer: (input, served) => remove(input, served, checkPath(input.subject)),
  },
  {
    operationId: "stageContent",
    summary: "Stage file content for a later transaction",
    description: "A `writeFile` operation must use the staged content within ten minutes.",
    method: "post",
    path: "/v1/contents",
    target: "created",
    headers: DIGEST,
    rawBody: { [OCTETS]: shared.Octets },
    responses: {
      201: s.json(shared.Staged, "Pass this object as the `content` of a `writeFile` operation."),
      ...BAD_UPLOAD,
    },
    async answer({ request }, { cluster, bodies }) {
      const { type: _type, ...declared } = declaredIn(request.env.incoming.headers);
      const staged = await bodies.take(request.env, (pieces) => stage(cluster.traffic, pieces, declared));
      return { status: 201, body: staged, headers: { location: `/v1/contents/${staged.staged}` } };
    },
  },
  {
    operationId: "releaseContent",
    summary: "Discard staged file content",
    method: "delete",
    path: "/v1/contents/{id}",
    responses: { 200: s.json(s.object({ released: s.text() }), "The content was discarded, or did not exist.") },
    async answer({ subject: id }, { cluster }) {
      await cluster.traffic.dropUpload(id);
      return ok({ released: id });
    },
  },
];

async function read({ request, query }: Input, { cluster, patienceMs }: FilesServed, path: string): Promise<Response> {
  const options = readOptionsOf(query);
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
    await cluster.traffic.closeFile(file.id);
    return new Response(null, representation);
  } catch (error) {
    await cluster.traffic.closeFile(file.id);
    throw error;
  }
}

async function write(input: Input, { cluster, bodies }: FilesServed, path: string): Promise<Answer> {
  const { env } = input.request;
  const { type, ...declared } = declaredIn(env.incoming.headers);
  const change = await changeOf(input, cluster, path);
  const { conditions, writes, options, found, earlier } = change;
  // A repeated request finds its own write, which has replaced the file that its precondition names.
  const isRepeated = found !== undefined && found.version === (earlier ?? options.id);
  const checks = isRepeated ? [] : checksOf(path, change);
  const { traffic } = cluster;
  const sent = await bodies.take(env, (pieces) => send(traffic, pieces, declared));
  try {
    if (isRepeated) return answerToWrite(path, repeatedResult(found, sent, type), { sent, conditions });
    const operation = { op: "writeFile", path, content: sent, ...(type !== undefined && { type }) } as const;
    const result = await writes.transact([operation], { ...options, checks });
    return answerToWrite(path, result, { sent, conditions });
  } finally {
    // Without effect if the transaction has taken the upload.
    if (isStaged(sent)) await traffic.dropUpload(sent.staged).catch(() => undefined);
  }
}

/** The transaction finds out whether the file exists. */
async function remove(input: Input, { cluster }: FilesServed, path: string): Promise<Answer> {
  const change = await changeOf(input, cluster, path);
  const result = await change.writes.deleteFile(path, { ...change.options, checks: checksOf(path, change) });
  return answerToChange(path, result, change.conditions);
}

/** `found` is read only if a precondition needs it. `earlier` is then the transaction that has committed under the idempotency key. */
type Change = RequestWrites & {
  conditions: Preconditions;
  found: FileStat | undefined;
  earlier: string | undefined;
};

async function changeOf({ request, query }: Input, cluster: ReturningCluster, path: string): Promise<Change> {
  const conditions = preconditionsIn(request.env.incoming.headers);
  const asked = writesOf(request, cluster, writeOptionsFrom(query), !isBare(conditions));
  const { options } = asked;
  const found = await statFor(cluster, conditions, path, options);
  const header = needsStat(conditions, options) ? asked.header : undefined;
  // Three-phase commit works without the coordinator that answers for the key.
  const known = header && (await outcomeOf(cluster, header).catch(unlessUncommitted));
  return { ...asked, conditions, found, earlier: known?.outcome === "committed" ? known.txn : undefined };
}

/**
 * Converts preconditions to checks for the commit. One that already fails is refused before the bytes come, except under an
 * id of the client's own: that transaction may have committed, and then gets the same answer again.
 */
function checksOf(path: string, { conditions, options, found, earlier }: Change): ReturnType<typeof checksFor> {
  // The record of the key answers. These checks cannot both hold, so nothing is written even if that record has just expired.
  if (earlier !== undefined) return (["exists", "absent"] as const).map((is) => ({ path, is }));
  if (needsStat(conditions, options)) requireWritable(conditions, path, found);
  return checksFor(conditions, path, found);
}

function needsStat(conditions: Preconditions, { id }: TransactOptions): boolean {
  return isConditional(conditions) && !(isBare(conditions) && id !== undefined);
}

function repeatedResult(found: FileStat, sent: Sent, type = found.type): Result {
  const { version: txn } = found;
  if (describeSent(sent).digest === found.digest && type === found.type) return { outcome: "committed", txn };
  throw new AyesError(
    "id-reused",
    `the transaction ${txn} has written other content to this file. Nothing was changed`,
  );
}

async function statFor(
  cluster: ReturningCluster,
  conditions: Preconditions,
  path: string,
  options: TransactOptions,
): Promise<FileStat | undefined> {
  if (!needsStat(conditions, options)) return undefined;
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
