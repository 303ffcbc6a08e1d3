/** Routes for backups, as a stream of bytes that is whole or visibly cut off, and for stores written anew. */

import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { checkNode } from "../../../validation/requests.js";
import { type Request, readObject } from "../protocol/request.js";
import { sendPieces } from "../protocol/send-file.js";
import { type ClusterServed, fromBody, type Route } from "../route.js";

export const backupRoutes: readonly Route<ClusterServed>[] = [
  {
    operationId: "backup",
    method: "post",
    path: "/v1/backup",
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
  outgoing.once("close", () => pieces.return?.().catch(() => undefined));
  try {
    const headers = { "content-type": "application/octet-stream", "cache-control": "no-store" };
    await sendPieces(outgoing, { status: 200, headers }, pieces, patienceMs);
  } finally {
    await pieces.return?.();
  }
  return RESPONSE_ALREADY_SENT;
}
