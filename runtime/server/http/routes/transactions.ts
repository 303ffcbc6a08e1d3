/** Routes for transactions: commit one, and ask for the outcome of one. */

import { z } from "@hono/zod-openapi";
import { AyesError } from "../../../api/errors.js";
import { LIMITS } from "../../../api/limits.js";
import type { Operation as AnyOperation, TransactOptions } from "../../../api/operations.js";
import { grouped } from "../../../support/text.js";
import { checkId } from "../../../validation/transactions.js";
import { answerToOutcome, answerToResult, withBytes } from "../protocol/answers.js";
import { BODY_BYTES } from "../protocol/body.js";
import { queryOf, readObject } from "../protocol/request.js";
import type { Route } from "../route.js";
import {
  BAD,
  Check,
  Deadline,
  DOWN,
  Id,
  IdPath,
  json,
  LARGE,
  LATE,
  Operation,
  Problem,
  Protocol,
  Why,
  WRITTEN,
} from "../schemas.js";

const Outcome = z
  .object({
    outcome: z.enum(["committed", "aborted", "undecided", "expired"]),
    txn: Id,
    why: Why.optional(),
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

export const transactionRoutes: readonly Route[] = [
  {
    operationId: "transact",
    method: "post",
    path: "/v1/transactions",
    summary: "Run a transaction",
    description: "Commits all operations or none.",
    request: { body: json(Transaction, "The operations, and the checks that must hold for them to commit.") },
    responses: { ...WRITTEN, ...BAD, ...LARGE },
    async answer(request, { cluster }) {
      const fields = ["id", "protocol", "deadlineMs", "checks", "operations"];
      const body = await readObject(request, fields, BODY_BYTES.transaction);
      const { operations = [], checks, ...rest } = body;
      if (body.operations === undefined && checks === undefined) {
        throw new AyesError("invalid", "the body must have operations or checks");
      }
      const options = { ...rest, ...(checks !== undefined && { checks: withBytes(checks, "checks") }) };
      // The cluster checks what is in the lists.
      const asked = withBytes(operations, "operations") as AnyOperation[];
      return answerToResult(await cluster.transact(asked, options as TransactOptions));
    },
  },
  {
    operationId: "readOutcome",
    method: "get",
    path: "/v1/transactions/{id}",
    summary: "Get the outcome of a transaction",
    request: { params: IdPath },
    responses: {
      200: json(Outcome, "The outcome, as far as it is known."),
      404: json(Problem, "The cluster has no record of the transaction."),
      ...BAD,
      ...DOWN,
      ...LATE,
    },
    async answer(request, { cluster }, id) {
      queryOf(request, []);
      return answerToOutcome(await cluster.outcome(checkId(id)));
    },
  },
];
