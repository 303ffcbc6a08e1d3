/** Routes for transactions in doubt: what they are, and what a person forces. */

import type { Order, ResolveOptions } from "../../../api/in-doubt.js";
import { requireFields } from "../../../validation/transactions.js";
import { fromBody, fromQuery, type Route } from "../route.js";

export const doubtRoutes: readonly Route[] = [
  {
    operationId: "readDoubt",
    method: "get",
    path: "/v1/doubt",
    answer: fromQuery([], async (_, { cluster }) => ({ doubts: await cluster.doubt.list() })),
  },
  {
    operationId: "resolveDoubt",
    method: "post",
    path: "/v1/doubt/{id}",
    call: "resolveDoubt",
    word: "doubt",
    answer: fromBody(["order", "reason", "nodes", "by"], ({ order, ...options }, { cluster: { doubt } }, txn) => {
      if (order !== "forget") return doubt.resolve(txn, order as Order, options as ResolveOptions);
      requireFields(options, [], 'a body with the order "forget"');
      return doubt.forget(txn);
    }),
  },
];
