/** Describes the routes for backups. */

import { z } from "@hono/zod-openapi";
import { BAD, EMPTY, json, media, NOT_JSON, type Operations, Problem } from "./schemas.js";

const Compacted = z
  .object({
    node: z.string().meta({ example: "n2" }),
    before: z.int().describe("Size of the node's storage before compaction, in bytes."),
    after: z.int(),
    awayMs: z.int().describe("How long the node was unavailable, in milliseconds."),
  })
  .openapi("Compacted");

export const backupOperations: Operations = {
  backup: {
    summary: "Download a backup",
    description:
      "Streams a backup for `ayes restore`. If an error occurs after the response has begun, the server closes the connection. `ayes restore` refuses an incomplete backup.",
    request: { body: EMPTY },
    responses: {
      200: media("application/octet-stream", z.any(), "The backup."),
      ...NOT_JSON,
      504: json(Problem, "The backup timed out waiting for a transaction in doubt."),
      ...BAD,
    },
  },
  compact: {
    summary: "Compact storage to free disk space",
    description: "Compacts one node at a time. A node is unavailable while it is compacted.",
    request: { body: json(z.object({ node: z.string().optional() }), "The node to compact. Default: all nodes.") },
    responses: {
      200: json(z.object({ compacted: z.array(Compacted) }), "The size of each node's storage before and after."),
      404: json(Problem, "The node does not exist."),
      ...NOT_JSON,
      ...BAD,
    },
  },
};
