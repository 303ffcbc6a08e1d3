/** Routes for damaged stores: verify all nodes, and repair one. */

import { checkForce } from "../../../validation/requests.js";
import { ok } from "../protocol/answers.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { EMPTY, NO_NODE, NodeName } from "./schemas.js";

const Repaired = s.object(
  { node: NodeName, keys: s.integer(), logRecords: s.integer(), contents: s.integer() },
  { source: s.text(), lost: s.list(s.text()), kept: s.text() },
);
const Verification = s.named(
  "Verification",
  s.object({ whole: s.flag(), nodes: s.list(s.openObject()), differences: s.list(s.ANY) }),
);

export const repairRoutes: readonly Route[] = [
  {
    operationId: "repair",
    summary: "Repair a damaged node",
    description: "Copies the data from a healthy replica, and responds when the node is up again.",
    method: "post",
    path: "/v1/nodes/{id}/repair",
    call: "repair",
    word: "repair",
    body: s.partial({ force: s.flag("Rebuilds the replica even if no row is damaged.") }),
    checksFields: true,
    responses: {
      200: s.json(s.named("Repaired", Repaired), "What was copied, and where the old folder was moved."),
      ...NO_NODE,
    },
    answer: async ({ subject, body }, { cluster }) => ok(await cluster.repair(subject, { force: checkForce(body) })),
  },
  {
    operationId: "verify",
    summary: "Verify the data on all nodes",
    description: "Checks every row of every node, and compares the replicas.",
    method: "post",
    path: "/v1/verify",
    call: "verify",
    word: "verify",
    body: EMPTY,
    responses: { 200: s.json(Verification, "The findings. `whole` is true if no damage or difference was found.") },
    answer: async (_, { cluster }) => ok(await cluster.verify()),
  },
];
