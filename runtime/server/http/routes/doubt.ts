/** Routes for transactions in doubt: what they are, and what a person forces. */

import type { Order, ResolveOptions } from "../../../api/in-doubt.js";
import { LIMITS } from "../../../api/limits.js";
import { requireFields } from "../../../validation/transactions.js";
import { ok } from "../protocol/answers.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { Id, Key, NodeName, Time } from "./schemas.js";

const outcome = s.choice(["committed", "aborted"]);
const real = s.described(outcome, "The real outcome, if it differs from the heuristic decision.");
export const Forced = s.named(
  "Forced",
  s.object({ node: NodeName, outcome, reason: s.text(), by: s.text(), at: Time }, { real }),
);
const Prepared = s.object(
  { store: s.text(), txn: Id, scope: s.text(), since: Time },
  {
    isHeld: s.flag("Whether the process that prepared the transaction is still connected."),
    owner: s.text(),
    locks: s.list(s.text()),
    problem: s.text("Why recovery cannot resolve the transaction at the moment."),
  },
);
const DOUBT = {
  txn: Id,
  protocol: s.choice(["2pc", "3pc"]),
  state: s.choice(["undecided", "forced", "mismatch", "ending"]),
  ageMs: s.integer(),
  waitingFor: s.list(NodeName),
  keys: s.list(Key),
  readers: {
    ...s.object({}, {}, "The number of reads that the transaction blocks on each node."),
    additionalProperties: s.integer(),
  },
  logs: s.list(s.object({ node: NodeName, isUp: s.flag(), proves: s.text() })),
  forced: s.list(Forced),
  objections: s.partial(
    { commit: s.text(), abort: s.text() },
    "Why an outcome cannot be forced. An outcome that is not listed can be forced.",
  ),
};
const stores = s.list(Prepared, "The databases and folders in which the transaction is still prepared.");
const Doubt = s.named("Doubt", s.object(DOUBT, { files: s.list(s.text()), stores }));
const Forgotten = s.object({ txn: Id, nodes: s.list(NodeName) });
const order = s.choice(
  ["commit", "abort", "forget"],
  "`commit` and `abort` make a heuristic decision. `forget` acknowledges one that was wrong.",
);
const RESOLVE_OPTIONS = {
  reason: {
    ...s.text("Required for `commit` and `abort`. It is recorded in the logs."),
    maxLength: LIMITS.reasonCharacters,
  },
  nodes: s.list(NodeName, "The nodes to force. Default: all running nodes that have prepared the transaction."),
  by: s.text("The operator's name. Default: the user that runs the server."),
};

export const doubtRoutes: readonly Route[] = [
  {
    operationId: "readDoubt",
    summary: "List in-doubt transactions and heuristic decisions",
    method: "get",
    path: "/v1/doubt",
    responses: { 200: s.json(s.object({ doubts: s.list(Doubt) }), "The transactions, oldest first.") },
    answer: async (_, { cluster }) => ok({ doubts: await cluster.doubt.list() }),
  },
  {
    operationId: "resolveDoubt",
    summary: "Resolve an in-doubt transaction",
    description:
      "Forces a commit or an abort (a heuristic decision), or acknowledges a heuristic decision that turned out to be wrong.",
    method: "post",
    path: "/v1/doubt/{id}",
    call: "resolveDoubt",
    word: "doubt",
    body: s.named("Order", s.object({ order }, RESOLVE_OPTIONS)),
    responses: {
      200: s.json(s.either(Doubt, Forgotten), "The state of the transaction afterwards."),
      404: "The transaction is not in doubt.",
      409: "The decision could contradict the log of a running node.",
    },
    async answer({ subject: txn, body: { order, ...options } }, { cluster: { doubt } }) {
      if (order !== "forget") return ok(await doubt.resolve(txn, order as Order, options as ResolveOptions));
      requireFields(options, [], 'a body with the order "forget"');
      return ok(await doubt.forget(txn));
    },
  },
];
