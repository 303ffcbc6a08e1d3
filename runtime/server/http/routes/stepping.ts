/** Routes for going through the protocol by hand: what is held, on and off, and letting one go. */

import { checkFlag } from "../../../validation/requests.js";
import { requireFields } from "../../../validation/transactions.js";
import { ok } from "../protocol/answers.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { Id, Time } from "./schemas.js";

const HeldId = s.integer("The number of a held step, counted since the cluster was opened.", 1);
const STEP = {
  id: HeldId,
  node: s.text("The node at which the step is held."),
  kind: s.choice(
    ["message", "commit"],
    "`message`: a message has arrived. `commit`: the node is about to flush log records.",
  ),
  says: s.text("A one-line description of the step.", "vote t1 yes"),
  at: s.described(Time, "When the step was held, in milliseconds since the Unix epoch."),
};
const STEP_DETAILS = {
  txn: Id,
  after: s.described(HeldId, "The step that must be released before this one."),
  source: s.text("The sender, if the step is a message."),
  body: s.openObject({ kind: s.text() }),
  records: s.list(s.openObject()),
  keys: s.list(s.ANY),
};
const Held = s.named("Held", s.object(STEP, STEP_DETAILS));
const HELD = { held: s.list(Held), more: s.integer("The number of held steps that are not listed.", 0) };
const stepping = s.partial({ txn: Id }, "Absent if stepping is off.");
const Released = s.object({ released: s.nullable(Held), ...HELD }, { stepping });
const LISTED = {
  200: s.json(s.named("HeldList", s.object(HELD, { stepping })), "The held steps."),
  404: "The server was started without --chaos.",
};

export const steppingRoutes: readonly Route[] = [
  {
    operationId: "readHeld",
    summary: "List held protocol steps (requires --chaos)",
    method: "get",
    path: "/v1/step",
    call: "held",
    responses: LISTED,
    answer: async (_, { cluster }) => ok(await cluster.held()),
  },
  {
    operationId: "step",
    summary: "Turn stepping on or off (requires --chaos)",
    method: "put",
    path: "/v1/step",
    call: "step",
    word: "chaos",
    body: s.object({ on: s.flag() }, { txn: s.described(Id, "Hold only the steps of this transaction.") }),
    responses: LISTED,
    answer: async ({ body: { on, ...plan } }, { cluster }) =>
      ok(await cluster.step(checkFlag(on, "on") ? plan : requireOff(plan))),
  },
  {
    operationId: "release",
    summary: "Release a held step (requires --chaos)",
    description: "With `next`, the server waits up to a second for a step to release.",
    method: "post",
    path: "/v1/step",
    call: "release",
    word: "chaos",
    body: s.object({ release: s.either(HeldId, s.choice(["next"])) }),
    responses: {
      ...LISTED,
      200: s.json(Released, "The released step, and the steps that are still held."),
      409: "The step is not held, or another step must be released first.",
    },
    async answer({ body }, { cluster }) {
      const released = await cluster.release(body.release as number | "next");
      return ok({ released: released ?? null, ...(await cluster.held()) });
    },
  },
];

function requireOff(plan: object): "off" {
  requireFields({ ...plan }, [], "a body that turns stepping off");
  return "off";
}
