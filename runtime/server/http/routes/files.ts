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
import { type FilesServed, fromQuery, type Route } from "../route.js";

export const fileRoutes: readonly Route<FilesServed>[] = [
  {
    operationId: "listFiles",
    method: "get",
    path: "/v1/files",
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
    answer: (request, served, path) => read(request, served, checkPath(path)),
  },
  {
    operationId: "writeFile",
    method: "put",
    path: "/v1/files/{path}",
    input: "both",
    target: "conditional",
    answer: (request, served, path) => write(request, served, checkPath(path)),
  },
  {
    operationId: "deleteFile",
    method: "delete",
    path: "/v1/files/{path}",
    target: "conditional",
    answer: (request, served, path) => remove(request, served, checkPath(path)),
  },
  {
    operationId: "stageContent",
    method: "post",
    path: "/v1/contents",
    target: "created",
    async answer(request, { cluster, bodies }) {
      const { type: _type, ...declared } = declaredIn(request.env.incoming.headers);
      const staged = await bodies.take(request.env, (pieces) => stage(cluster.traffic, pieces, declared));
      return { status: 201, body: staged, headers: { location: `/v1/contents/${staged.staged}` } };
    },
  },
  {
    operationId: "releaseContent",
    method: "delete",
    path: "/v1/contents/{id}",
    answer: fromQuery([], async (_, { cluster }, id) => {
      await cluster.traffic.dropUpload(id);
      return { released: id };
    }),
  },
];

async function read(request: Request, { cluster, patienceMs }: FilesServed, path: string): Promise<Response> {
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
    await cluster.traffic.closeFile(file.id);
    return new Response(null, representation);
  } catch (error) {
    await cluster.traffic.closeFile(file.id);
    throw error;
  }
}

async function write(request: Request, { cluster, bodies }: FilesServed, path: string): Promise<Answer> {
  const { headers } = request.env.incoming;
  const { type, ...declared } = declaredIn(headers);
  const change = await changeOf(request, cluster, path);
  const { conditions, writes, options, found, earlier } = change;
  // A repeated request finds its own write, which has replaced the file that its precondition names.
  const isRepeated = found !== undefined && found.version === (earlier ?? options.id);
  const checks = isRepeated ? [] : checksOf(path, change);
  const { traffic } = cluster;
  const sent = await bodies.take(request.env, (pieces) => send(traffic, pieces, declared));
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
async function remove(request: Request, { cluster }: FilesServed, path: string): Promise<Answer> {
  const change = await changeOf(request, cluster, path);
  const result = await change.writes.deleteFile(path, { ...change.options, checks: checksOf(path, change) });
  return answerToChange(path, result, change.conditions);
}

/** `found` is read only if a precondition needs it. `earlier` is then the transaction that has committed under the idempotency key. */
type Change = RequestWrites & {
  conditions: Preconditions;
  found: FileStat | undefined;
  earlier: string | undefined;
};

async function changeOf(request: Request, cluster: ReturningCluster, path: string): Promise<Change> {
  const conditions = preconditionsIn(request.env.incoming.headers);
  const asked = writesOf(request, cluster, writeOptionsFrom(queryOf(request, WRITE_FIELDS)), !isBare(conditions));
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
