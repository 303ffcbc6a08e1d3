/** Describes the routes for transactions. */

import { z } from "@hono/zod-openapi";
import { LIMITS } from "../../../runtime/api/limits.js";
import { grouped } from "../../../runtime/support/text.js";
import {
  BAD,
  Check,
  Deadline,
  DOWN,
  Id,
  IdempotencyKey,
  IdPath,
  json,
  LARGE,
  LATE,
  Operation,
  type Operations,
  Problem,
  Protocol,
  Why,
  WRITTEN,
} from "./schemas.js";

const Outcome = z
  .object({
    outcome: z.enum(["committed", "aborted", "undecided", "expired"]),
    txn: Id,
    why: Why.optional(),
    wasUsed: z.boolean().optional().describe("With `expired`: a transaction has had this id."),
  })
  .openapi("Outcome");
const Transaction = z
  .object({
    id: Id.optional(),
    protocol: Protocol.optional(),
    deadlineMs: Deadline.optional(),
    checks: z.array(Check).max(LIMITS.checks).optional(),
    operations: z
      .array(Operation)
      .max(LIMITS.fileOperations)
      .describe(`At most ${grouped(LIMITS.operations)} of the operations may be on keys.`),
  })
  .openapi("Transaction");

export const transactionOperations: Operations = {
  transact: {
    summary: "Run a transaction",
    description: "Commits all operations or none.",
    request: {
      headers: IdempotencyKey,
      body: json(Transaction, "The operations, and the checks that must hold for them to commit."),
    },
    responses: { ...WRITTEN, ...BAD, ...LARGE },
  },
  readOutcome: {
    summary: "Get the outcome of a transaction",
    request: { params: IdPath },
    responses: {
      200: json(Outcome, "The outcome, as far as it is known."),
      404: json(Problem, "The cluster has no record of the transaction."),
      ...BAD,
      ...DOWN,
      ...LATE,
    },
  },
};
