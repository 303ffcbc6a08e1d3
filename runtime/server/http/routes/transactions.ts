/** Routes for transactions: commit one, and ask for the outcome of one. */

import { AyesError } from "../../../api/errors.js";
import { LIMITS } from "../../../api/limits.js";
import type { Operation as AnyOperation, TransactOptions } from "../../../api/operations.js";
import { checkId } from "../../../validation/transactions.js";
import { answerToOutcome, answerToResult, withBytes } from "../protocol/answers.js";
import { BODY_BYTES } from "../protocol/body.js";
import { keyOfClient, outcomeOf, writesOf } from "../protocol/idempotency-key.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { Check, IDEMPOTENCY_KEY, Id, LATE, Operation, Why, WRITE_OPTIONS, WRITTEN } from "./schemas.js";

const Transaction = s.partial({
  ...WRITE_OPTIONS,
  checks: s.list(Check, "They must hold for the operations to commit.", LIMITS.checks),
  operations: s.list(Operation, `At most ${LIMITS.operations} of them may be on keys.`, LIMITS.fileOperations),
});
const Outcome = s.object(
  { outcome: s.choice(["committed", "aborted", "undecided", "expired"]), txn: Id },
  { why: Why, wasUsed: s.flag("With `expired`: a transaction has had this id.") },
);

export const transactionRoutes: readonly Route[] = [
  {
    operationId: "transact",
    summary: "Run a transaction",
    description: "Commits all operations or none. The body must have operations or checks.",
    method: "post",
    path: "/v1/transactions",
    headers: IDEMPOTENCY_KEY,
    body: s.named("Transaction", Transaction),
    bodyBytes: BODY_BYTES.transaction,
    responses: WRITTEN,
    answer({ request, body }, { cluster }) {
      const { operations = [], checks, ...rest } = body;
      if (body.operations === undefined && checks === undefined) {
        throw new AyesError("invalid", "the body must have operations or checks");
      }
      const given = { ...rest, ...(checks !== undefined && { checks: withBytes(checks, "checks") }) };
      // The cluster checks what is in the lists.
      const asked = withBytes(operations, "operations") as AnyOperation[];
      const { writes, options } = writesOf(request, cluster, given as TransactOptions);
      // An `await` would keep the parsed body in memory, next to its encoded values.
      return writes.transact(asked, options).then(answerToResult);
    },
  },
  {
    operationId: "readOutcome",
    summary: "Get the outcome of a transaction",
    method: "get",
    path: "/v1/transactions/{id}",
    responses: {
      200: s.json(s.named("Outcome", Outcome), "The outcome, as far as it is known."),
      404: "The cluster has no record of the transaction.",
      ...LATE,
    },
    answer: async ({ request, subject }, { cluster }) =>
      answerToOutcome(await outcomeOf(cluster, keyOfClient(request, checkId(subject)))),
  },
];
