/** Routes for transactions: commit one, and ask for the outcome of one. */

import { AyesError } from "../../../api/errors.js";
import type { Operation as AnyOperation, TransactOptions } from "../../../api/operations.js";
import { checkId } from "../../../validation/transactions.js";
import { answerToOutcome, answerToResult, withBytes } from "../protocol/answers.js";
import { BODY_BYTES } from "../protocol/body.js";
import { keyOfClient, outcomeOf, writesOf } from "../protocol/idempotency-key.js";
import { queryOf, readObject } from "../protocol/request.js";
import type { Route } from "../route.js";

export const transactionRoutes: readonly Route[] = [
  {
    operationId: "transact",
    method: "post",
    path: "/v1/transactions",
    async answer(request, { cluster }) {
      const fields = ["id", "protocol", "deadlineMs", "checks", "operations"];
      const body = await readObject(request, fields, BODY_BYTES.transaction);
      const { operations = [], checks, ...rest } = body;
      if (body.operations === undefined && checks === undefined) {
        throw new AyesError("invalid", "the body must have operations or checks");
      }
      const given = { ...rest, ...(checks !== undefined && { checks: withBytes(checks, "checks") }) };
      // The cluster checks what is in the lists.
      const asked = withBytes(operations, "operations") as AnyOperation[];
      const { writes, options } = writesOf(request, cluster, given as TransactOptions);
      // An `await` would keep the parsed body in memory, next to its encoded values.
      return writes.transact(asked, options).then((result) => answerToResult(result));
    },
  },
  {
    operationId: "readOutcome",
    method: "get",
    path: "/v1/transactions/{id}",
    async answer(request, { cluster }, id) {
      queryOf(request, []);
      return answerToOutcome(await outcomeOf(cluster, keyOfClient(request, checkId(id))));
    },
  },
];
