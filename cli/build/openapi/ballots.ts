/** Describes the routes for ballots. */

import { z } from "@hono/zod-openapi";
import { LIMITS } from "../../../runtime/api/limits.js";
import { BAD, Check, Id, json, NOT_JSON, Operation, type Operations, Problem } from "./schemas.js";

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

export const ballotOperations: Operations = {
  readBallots: {
    summary: "List pending manual votes",
    description: "Lists the transactions that are waiting for a person to vote for a node.",
    request: { query: z.object({ node: NodeName }).partial() },
    responses: {
      200: json(z.object({ ballots: z.array(Ballot) }), "The pending votes, oldest first."),
      404: json(Problem, "The node does not exist or does not vote."),
      ...BAD,
    },
  },
  castVote: {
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
  },
};
