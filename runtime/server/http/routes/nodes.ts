/** Routes for replicas that come and go: add, remove and replace one. */

import { ok } from "../protocol/answers.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { EMPTY, NO_NODE, NodeName } from "./schemas.js";

const at = s.text("The address of the new machine. A cluster on several machines needs it.", "10.0.0.4:8001");
const id = s.text("The name of the new replica. Default: the first free name, except on several machines.", "n4");
const CHANGE = { node: NodeName, waitedMs: s.integer("How long transactions were paused, in milliseconds.") };
const LEFT = { lost: s.list(s.text()), kept: s.text("The path to which the node's old folder was moved.") };
const COPIED = {
  source: s.text("The replica that the data was copied from."),
  keys: s.integer(),
  contents: s.integer("The number of file contents that were copied."),
};
const validator = s.openObject({ rule: s.text() }, "The validator of the replica, which no longer applies.");
const Added = s.named("Added", s.object({ ...CHANGE, ...COPIED }, LEFT));
const Removed = s.named("Removed", s.object(CHANGE, { ...LEFT, validator }));
const REFUSED = {
  ...NO_NODE,
  409: "Transactions are in doubt, or another change is in progress. Nothing was changed.",
};

export const nodeRoutes: readonly Route[] = [
  {
    operationId: "addNode",
    summary: "Add a replica",
    description: "Copies the data from another replica, and responds when the new replica votes on transactions.",
    method: "post",
    path: "/v1/nodes",
    call: "addNode",
    word: "nodes",
    body: s.partial({ id, at }),
    responses: { 200: s.json(Added, "The replica was added and now votes."), ...REFUSED },
    answer: async ({ body }, { cluster }) =>
      ok(await cluster.nodes.add(body.id as string | undefined, { at: body.at as string | undefined })),
  },
  {
    operationId: "removeNode",
    summary: "Remove a replica",
    description: "The replica may be up, down or hung.",
    method: "post",
    path: "/v1/nodes/{id}/remove",
    call: "removeNode",
    word: "nodes",
    body: EMPTY,
    responses: { 200: s.json(Removed, "The replica was removed."), ...REFUSED },
    answer: async ({ subject }, { cluster }) => ok(await cluster.nodes.remove(subject)),
  },
  {
    operationId: "replaceNode",
    summary: "Replace a replica's storage or machine",
    description: "Copies the data from another replica, and responds when the replica votes again.",
    method: "post",
    path: "/v1/nodes/{id}/replace",
    call: "replaceNode",
    word: "nodes",
    body: s.partial({ at }),
    responses: { 200: s.json(Added, "The replica was replaced and now votes."), ...REFUSED },
    answer: async ({ subject, body }, { cluster }) =>
      ok(await cluster.nodes.replace(subject, { at: body.at as string | undefined })),
  },
];
