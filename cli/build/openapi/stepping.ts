/** Describes the routes for stepping. */

import { z } from "@hono/zod-openapi";
import { BAD, Id, json, NOT_JSON, type Operations, Problem } from "./schemas.js";

const HeldId = z.int().min(1).describe("The number of a held step, counted since the cluster was opened.");
const Held = z
  .object({
    id: HeldId,
    node: z.string().describe("The node at which the step is held."),
    kind: z
      .enum(["message", "commit"])
      .describe("`message`: a message has arrived. `commit`: the node is about to flush log records."),
    txn: Id.optional(),
    says: z.string().meta({ description: "A one-line description of the step.", example: "vote t1 yes" }),
    at: z.int().describe("When the step was held, in milliseconds since the Unix epoch."),
    after: HeldId.optional().describe("The step that must be released before this one."),
    source: z.string().optional().describe("The sender, if the step is a message."),
    body: z.object({ kind: z.string() }).catchall(z.any()).optional(),
    records: z.array(z.record(z.string(), z.any())).optional(),
    keys: z.array(z.any()).optional(),
  })
  .openapi("Held");
const HeldList = z
  .object({
    stepping: z.object({ txn: Id }).partial().optional().describe("Absent if stepping is off."),
    held: z.array(Held),
    more: z.int().min(0).describe("The number of held steps that are not listed."),
  })
  .openapi("HeldList");
const Plan = z.object({
  on: z.boolean(),
  txn: Id.optional().describe("Hold only the steps of this transaction."),
});
const Release = z.object({ release: z.union([HeldId, z.literal("next")]) });
const REFUSED = {
  404: json(Problem, "The server was started without --chaos."),
  ...NOT_JSON,
  ...BAD,
};

export const steppingOperations: Operations = {
  readHeld: {
    summary: "List held protocol steps (requires --chaos)",
    responses: { 200: json(HeldList, "The held steps."), ...REFUSED },
  },
  step: {
    summary: "Turn stepping on or off (requires --chaos)",
    request: { body: json(Plan, "Whether to hold steps, and for which transaction.") },
    responses: { 200: json(HeldList, "The held steps."), ...REFUSED },
  },
  release: {
    summary: "Release a held step (requires --chaos)",
    description: "With `next`, the server waits up to a second for a step to release.",
    request: { body: json(Release, "The number of the step, or `next`.") },
    responses: {
      200: json(
        HeldList.extend({ released: Held.nullable() }),
        "The released step, and the steps that are still held.",
      ),
      409: json(Problem, "The step is not held, or another step must be released first."),
      ...REFUSED,
    },
  },
};
