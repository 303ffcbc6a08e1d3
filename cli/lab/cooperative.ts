/** A tour: a participant in doubt asks the others, and one of them knows the outcome. */

import { areUp, ended, holdAll, isDown, type Lab, NODES, NOTHING_IN_DOUBT } from "./lab.js";

export const COOPERATIVE: Lab = {
  name: "cooperative",
  title: "Cooperative termination: one peer knows",
  about: "Two-phase commit blocks only if no running node knows the outcome. A node that knows it can tell the others.",
  cluster: { coordinators: 1, protocol: "2pc" },
  experiment: { says: "Deliver COMMIT to one participant, and kill the coordinator", protocol: "2pc" },
  steps: [
    {
      say:
        "c1 decides to commit, sends COMMIT to n1 only, and crashes. n2 and n3 ask the other participants, and learn " +
        "the outcome from n1.",
      do: async ({ cluster, begin }) => {
        await cluster.crash("c1", { at: "partial-decision", txn: "gift", targets: ["n1"], restart: false });
        begin("gift", [{ op: "put", key: "gift", value: "sent" }]);
      },
      expect: [isDown("c1"), NOTHING_IN_DOUBT, holdAll(NODES, "gift", "sent")],
      picture: "gift",
    },
    {
      say: "c1 comes back and sends COMMIT again. The participants have already committed, so they only acknowledge it.",
      do: ({ cluster }) => cluster.restart("c1"),
      expect: [areUp("c1"), ended("gift", "committed"), holdAll(NODES, "gift", "sent")],
      picture: "gift",
    },
  ],
};
