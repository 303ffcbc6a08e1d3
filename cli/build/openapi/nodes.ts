/** Describes the routes for nodes. */

import { z } from "@hono/zod-openapi";
import { BAD, DOWN, EMPTY, json, NO_NODE, NOT_JSON, NodePath, type Operations, Problem } from "./schemas.js";

const Name = z.string().meta({ example: "n4" });
const At = z.string().meta({ example: "10.0.0.4:8001" });
const Waited = z.int().describe("How long transactions were paused, in milliseconds.");
const Kept = z.string().optional().describe("The path to which the node's old folder was moved.");
const Added = z
  .object({
    node: Name,
    source: z.string().describe("The replica that the data was copied from."),
    keys: z.int(),
    contents: z.int().describe("The number of file contents that were copied."),
    lost: z.array(z.string()).optional(),
    kept: Kept,
    waitedMs: Waited,
  })
  .openapi("Added");
const Removed = z
  .object({
    node: Name,
    kept: Kept,
    lost: z.array(z.string()).optional(),
    waitedMs: Waited,
    validator: z
      .looseObject({ rule: z.string() })
      .optional()
      .describe("The validator of the replica, which no longer applies."),
  })
  .openapi("Removed");

const REFUSED = {
  ...NO_NODE,
  409: json(Problem, "Transactions are in doubt, or another change is in progress. Nothing was changed."),
  ...NOT_JSON,
  ...BAD,
  ...DOWN,
};
const request = { params: NodePath, body: EMPTY };

export const nodeOperations: Operations = {
  addNode: {
    summary: "Add a replica",
    description: "Copies the data from another replica, and responds when the new replica votes on transactions.",
    request: {
      body: json(
        z.object({ id: Name, at: At }).partial(),
        "The name of the new replica. Default: the first free name. A cluster on several machines needs the name and the address.",
      ),
    },
    responses: { 200: json(Added, "The replica was added and now votes."), ...REFUSED },
  },
  removeNode: {
    summary: "Remove a replica",
    description: "The replica may be up, down or hung.",
    request,
    responses: { 200: json(Removed, "The replica was removed."), ...REFUSED },
  },
  replaceNode: {
    summary: "Replace a replica's storage or machine",
    description: "Copies the data from another replica, and responds when the replica votes again.",
    request: {
      params: NodePath,
      body: json(z.object({ at: At }).partial(), "The address of the new machine, in a cluster on several machines."),
    },
    responses: { 200: json(Added, "The replica was replaced and now votes."), ...REFUSED },
  },
};
