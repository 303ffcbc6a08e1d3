/** Routes for backups, as a stream of bytes that is whole or visibly cut off, and for stores written anew. */

import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { checkNode } from "../../../validation/requests.js";
import { ok } from "../protocol/answers.js";
import type { Request } from "../protocol/request.js";
import { sendPieces } from "../protocol/send-file.js";
import type { ClusterServed, Route } from "../route.js";
import * as s from "../schema.js";
import { EMPTY, NO_NODE, NodeName, Octets } from "./schemas.js";

const Compacted = s.object({
  node: NodeName,
  before: s.integer("The size of the node's storage before compaction, in bytes."),
  after: s.integer(),
  awayMs: s.integer("How long the node was unavailable, in milliseconds."),
});
const Compaction = s.object({ compacted: s.list(s.named("Compacted", Compacted)) });

export const backupRoutes: readonly Route<ClusterServed>[] = [
  {
    operationId: "backup",
    summary: "Download a backup",
    description:
      "Streams a backup for `ayes restore`. If an error occurs after the response has begun, the server closes the connection. `ayes restore` refuses an incomplete backup.",
    method: "post",
    path: "/v1/backup",
    call: "openBackup",
    word: "backup",
    body: EMPTY,
    responses: {
      200: s.media("application/octet-stream", Octets, "The backup."),
      504: "The backup timed out waiting for a transaction in doubt.",
    },
    answer: ({ request }, { cluster, patienceMs }) =>
      pourBackup(request, cluster.backup()[Symbol.asyncIterator](), patienceMs),
  },
  {
    operationId: "compact",
    summary: "Compact storage to free disk space",
    description: "Compacts one node at a time. A node is unavailable while it is compacted.",
    method: "post",
    path: "/v1/compaction",
    call: "compact",
    word: "compact",
    body: s.partial({ node: s.text("The node to compact. Default: all nodes.") }),
    responses: { 200: s.json(Compaction, "The size of each node's storage before and after."), ...NO_NODE },
    answer: async ({ body: { node } }, { cluster }) =>
      ok({ compacted: await cluster.compact(node === undefined ? undefined : checkNode(node)) }),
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
