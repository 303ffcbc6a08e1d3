/** A tour: three-phase commit goes on without its coordinator. */

import { areUp, ended, holdAll, isDown, type Lab, NODES, NOTHING_IN_DOUBT } from "./lab.js";

export const NONBLOCKING: Lab = {
  name: "nonblocking",
  title: "Three-phase commit does not block",
  about:
    "An extra round (pre-commit) tells every participant that all voted yes, so the survivors can decide if the coordinator crashes.",
  cluster: { coordinators: 1, protocol: "3pc" },
  experiment: { says: "Kill the coordinator after the votes", protocol: "3pc" },
  steps: [
    {
      say:
        "c1 crashes after all have voted yes, before it sends PRE-COMMIT. The survivors elect n1. No survivor is " +
        "pre-committed, so no node can have committed, and they abort.",
      do: async ({ cluster, begin }) => {
        await cluster.crash("c1", { at: "partial-precommit", txn: "early", targets: [], restart: false });
        begin("early", [{ op: "put", key: "a", value: 1 }]);
      },
      expect: [isDown("c1"), NOTHING_IN_DOUBT, holdAll(NODES, "a")],
      picture: "early",
    },
    {
      say:
        "c1 restarts and crashes in a second transaction, after sending PRE-COMMIT to n1 only. That proves that all " +
        "voted yes, so the survivors commit.",
      do: async ({ cluster, begin }) => {
        await cluster.restart("c1");
        await cluster.crash("c1", { at: "partial-precommit", txn: "late", targets: ["n1"], restart: false });
        begin("late", [{ op: "put", key: "a", value: 2 }]);
      },
      expect: [isDown("c1"), NOTHING_IN_DOUBT, holdAll(NODES, "a", 2)],
      picture: "late",
    },
    {
      say: "c1 restarts. It may have missed a decision, so it does not decide. It asks the participants for the outcome.",
      do: ({ cluster }) => cluster.restart("c1"),
      expect: [
        areUp("c1"),
        ended("early", "aborted", "the first transaction"),
        ended("late", "committed", "the second transaction"),
        NOTHING_IN_DOUBT,
      ],
      picture: "late",
    },
  ],
};
