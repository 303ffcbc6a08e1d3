/** Routes for people who vote for a node: what waits for them, and their votes. */

import { LIMITS } from "../../../api/limits.js";
import { mustBe } from "../../../validation/expectations.js";
import { ballotBody, ok } from "../protocol/answers.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { Check, Id, NO_VOTER, Operation, Time } from "./schemas.js";

const node = s.text("A node whose validator is `person`.", "n2");
const Ballot = s.object({
  txn: Id,
  node,
  operations: s.list(Operation),
  checks: s.list(Check),
  askedAt: Time,
  deadlineAt: Time,
  leftMs: s.integer("Milliseconds left to vote. After that, the node votes no.", 0),
});
const reason = {
  ...s.text("The reason for an abort. It is returned to the client that sent the transaction."),
  maxLength: LIMITS.reasonCharacters,
};
const Cast = s.named("Cast", s.object({ node, txn: Id, vote: s.choice(["commit", "abort"]) }, { reason }));

export const ballotRoutes: readonly Route[] = [
  {
    operationId: "readBallots",
    summary: "List pending manual votes",
    description: "Lists the transactions that are waiting for a person to vote for a node.",
    method: "get",
    path: "/v1/ballots",
    query: s.partial({ node }),
    responses: {
      200: s.json(s.object({ ballots: s.list(s.named("Ballot", Ballot)) }), "The pending votes, oldest first."),
      ...NO_VOTER,
    },
    answer: async ({ query }, { cluster }) => ok({ ballots: (await cluster.ballots(query.node)).map(ballotBody) }),
  },
  {
    operationId: "castVote",
    summary: "Cast a manual vote for a node",
    method: "post",
    path: "/v1/ballots",
    word: "vote",
    body: Cast,
    responses: {
      200: s.json(Cast, "The vote that was cast."),
      409: "The vote is not pending: it is too late, it was already cast, or the transaction is unknown.",
      ...NO_VOTER,
    },
    async answer({ body }, { cluster }) {
      const { node, txn, vote, reason } = body as Record<string, string>;
      if (vote !== "commit" && vote !== "abort") throw mustBe("vote", '"commit" or "abort"', vote);
      return ok(await cluster.castVote(txn as string, node as string, vote === "commit", reason));
    },
  },
];
