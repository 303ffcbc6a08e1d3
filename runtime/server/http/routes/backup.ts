/** Routes for backups, as a stream of bytes that is whole or visibly cut off, and for stores written anew. */

import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { z } from "@hono/zod-openapi";
import { checkNode } from "../../../api/requests.js";
import { ok } from "../answers.js";
import { type Request, readObject } from "../request.js";
import type { Route } from "../route.js";
import { BAD, json, Problem } from "../schemas.js";
import { sendPieces } from "../send-file.js";

const Compacted = z
  .object({
    node: z.string().meta({ example: "n2" }),
    before: z.int().meta({ description: "Bytes of its store." }),
    after: z.int(),
    awayMs: z.int().meta({ description: "How long the node was away." }),
  })
  .openapi("Compacted");

export const backupRoutes: readonly Route[] = [
  {
    operationId: "backup",
    method: "post",
    path: "/v1/backup",
    summary: "A backup for `ayes restore`; the header x-ayes: backup says that it is meant",
    description: "The connection is cut if something goes wrong later. `ayes restore` takes nothing that is not whole.",
    request: { body: json(z.object({}), "Nothing.") },
    responses: {
      200: {
        description: "The bytes of a backup.",
        content: { "application/octet-stream": { schema: z.any() } },
      },
      415: json(Problem, "No JSON."),
      504: json(Problem, "A transaction stays undecided."),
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
    summary: "Give disk space back, node by node; the header x-ayes: compact says that it is meant",
    request: { body: json(z.object({ node: z.string().optional() }), "One node, or all.") },
    responses: {
      200: json(z.object({ compacted: z.array(Compacted) }), "What became of each store."),
      404: json(Problem, "There is no such node."),
      415: json(Problem, "No JSON."),
      ...BAD,
    },
    call: "compact",
    word: "compact",
    async answer(request, { cluster }) {
      const { node } = await readObject(request, ["node"]);
      return ok({ compacted: await cluster.compact(node === undefined ? undefined : checkNode(node)) });
    },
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
