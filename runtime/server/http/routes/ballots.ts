/** Routes for people who vote for a node: what waits for them, and their votes. */

import { mustBe } from "../../../validation/expectations.js";
import { ballotBody } from "../protocol/answers.js";
import { fromBody, fromQuery, type Route } from "../route.js";

export const ballotRoutes: readonly Route[] = [
  {
    operationId: "readBallots",
    method: "get",
    path: "/v1/ballots",
    answer: fromQuery(["node"], async ({ node }, { cluster }) => ({
      ballots: (await cluster.ballots(node)).map(ballotBody),
    })),
  },
  {
    operationId: "castVote",
    method: "post",
    path: "/v1/ballots",
    word: "vote",
    answer: fromBody(["node", "txn", "vote", "reason"], (fields, { cluster }) => {
      const { node, txn, vote, reason } = fields as Record<string, string>;
      if (vote !== "commit" && vote !== "abort") throw mustBe("vote", '"commit" or "abort"', vote);
      return cluster.castVote(txn as string, node as string, vote === "commit", reason);
    }),
  },
];
