/** Routes for people who vote for a node: what waits for them, and their votes. */

import { z } from "@hono/zod-openapi";
import { LIMITS } from "../../../api/limits.js";
import { mustBe } from "../../../validation/expectations.js";
import { ballotBody } from "../protocol/answers.js";
import { fromBody, fromQuery, type Route } from "../route.js";
import { BAD, Check, Id, json, NOT_JSON, Operation, Problem } from "../schemas.js";

const NodeName = z.string().meta({ description: "A node whose validator is `person`.", example: "n2" });
const Instant = z.int().describe("Milliseconds since the Unix epoch.");
const Ballot = z
  .object({
    txn: Id,
    node: NodeName,
    operations: z.array(Operation),
    checks: z.array(Check),
    askedAt: Instant,
    deadlineAt: Instant,
    leftMs: z.int().min(0).describe("Milliseconds left to vote. After that, the node votes no."),
  })
  .openapi("Ballot");
const Cast = z
  .object({
    node: NodeName,
    txn: Id,
    vote: z.enum(["commit", "abort"]),
    reason: z
      .string()
      .max(LIMITS.reasonCharacters)
      .optional()
      .describe("The reason for an abort. It is returned to the client that sent the transaction."),
  })
  .openapi("Cast");

export const ballotRoutes: readonly Route[] = [
  {
    operationId: "readBallots",
    method: "get",
    path: "/v1/ballots",
    summary: "List pending manual votes",
    description: "Lists the transactions that are waiting for a person to vote for a node.",
    request: { query: z.object({ node: NodeName }).partial() },
    responses: {
      200: json(z.object({ ballots: z.array(Ballot) }), "The pending votes, oldest first."),
      404: json(Problem, "The node does not exist or does not vote."),
      ...BAD,
    },
    answer: fromQuery(["node"], async ({ node }, { cluster }) => ({
      ballots: (await cluster.ballots(node)).map(ballotBody),
    })),
  },
  {
    operationId: "castVote",
    method: "post",
    path: "/v1/ballots",
    summary: "Cast a manual vote for a node",
    request: { body: json(Cast, "The vote.") },
    responses: {
      200: json(Cast, "The vote that was cast."),
      404: json(Problem, "The node does not exist or does not vote."),
      409: json(
        Problem,
        "The vote is not pending: it is too late, it was already cast, or the transaction is unknown.",
      ),
      ...NOT_JSON,
      ...BAD,
    },
    word: "vote",
    answer: fromBody(["node", "txn", "vote", "reason"], (fields, { cluster }) => {
      const { node, txn, vote, reason } = fields as Record<string, string>;
      if (vote !== "commit" && vote !== "abort") throw mustBe("vote", '"commit" or "abort"', vote);
      return cluster.castVote(txn as string, node as string, vote === "commit", reason);
    }),
  },
];
