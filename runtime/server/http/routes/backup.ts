/** Routes for backups, as a stream of bytes that is whole or visibly cut off, and for stores written anew. */

import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { z } from "@hono/zod-openapi";
import { checkNode } from "../../../validation/requests.js";
import { type Request, readObject } from "../protocol/request.js";
import { sendPieces } from "../protocol/send-file.js";
import { type ClusterServed, fromBody, type Route } from "../route.js";
import { BAD, EMPTY, json, media, NOT_JSON, Problem } from "../schemas.js";

const Compacted = z
  .object({
    node: z.string().meta({ example: "n2" }),
    before: z.int().describe("Size of the node's storage before compaction, in bytes."),
    after: z.int(),
    awayMs: z.int().describe("How long the node was unavailable, in milliseconds."),
  })
  .openapi("Compacted");

export const backupRoutes: readonly Route<ClusterServed>[] = [
  {
    operationId: "backup",
    method: "post",
    path: "/v1/backup",
    summary: "Download a backup",
    description:
      "Streams a backup for `ayes restore`. If an error occurs after the response has begun, the server closes the connection. `ayes restore` refuses an incomplete backup.",
    request: { body: EMPTY },
    responses: {
      200: media("application/octet-stream", z.any(), "The backup."),
      ...NOT_JSON,
      504: json(Problem, "The backup timed out waiting for an undecided transaction."),
      ...BAD,
    },
    call: "openBackup",
    word: "backup",
    async answer(request, { cluster, patienceMs }) {
      await readObject(request, []);
      return pourBackup(request, cluster.backup()[Symbol.asyncIterator](), patienceMs);
    },
  },
  {
    operationId: "compact",
    method: "post",
    path: "/v1/compaction",
    summary: "Compact storage to free disk space",
    description: "Compacts one node at a time. A node is unavailable while it is compacted.",
    request: { body: json(z.object({ node: z.string().optional() }), "The node to compact. Default: all nodes.") },
    responses: {
      200: json(z.object({ compacted: z.array(Compacted) }), "The size of each node's storage before and after."),
      404: json(Problem, "The node does not exist."),
      ...NOT_JSON,
      ...BAD,
    },
    call: "compact",
    word: "compact",
    answer: fromBody(["node"], async ({ node }, { cluster }) => ({
      compacted: await cluster.compact(node === undefined ? undefined : checkNode(node)),
    })),
  },
];

/** Errors before the first byte get an answer. A client that reads nothing for `patienceMs` is disconnected. */
async function pourBackup(
  { env: { outgoing } }: Request,
  pieces: AsyncIterator<Uint8Array>,
  patienceMs: number,
): Promise<Response> {
  try {
    const first = await pieces.next();
    outgoing.writeHead(200, { "content-type": "application/octet-stream", "cache-control": "no-store" });
    await sendPieces(outgoing, first, pieces, patienceMs);
  } finally {
    await pieces.return?.();
  }
  return RESPONSE_ALREADY_SENT;
}
