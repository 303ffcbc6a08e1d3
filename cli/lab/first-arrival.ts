/** A tour: of two transactions that want the same key, the first to arrive wins, and nobody waits. */

import { holdAll, type Lab, lostTo, NODES, NOTHING_IN_DOUBT } from "./lab.js";

const ANN = "Ann";
const BOB = "Bob";

export const FIRST_ARRIVAL: Lab = {
  name: "first-arrival",
  title: "First arrival wins",
  about:
    "The first transaction locks a key until it is decided. A later one aborts instead of waiting, so there is no deadlock.",
  // No message is lost here, so the questions of participants that wait for the person would only distract.
  cluster: { coordinators: 1, protocol: "2pc", settings: { inquireAfterMs: 600_000, resendAfterMs: 600_000 } },
  experiment: { says: "Decide which request reaches each replica first", protocol: "2pc", race: true },
  steps: [
    {
      say:
        "Ann books a seat. n1 and n2 vote yes and lock the key. A person votes for n3, and has not " + "answered yet.",
      do: async ({ cluster, begin }) => {
        await cluster.validate("n3", { rule: "person" });
        begin(ANN, [{ op: "put", key: "seat", value: "Ann" }]);
      },
      expect: [
        {
          that: "n1 and n2 keep the key locked for Ann",
          holds: async (stage) => {
            const holders = (await stage.cluster.locks()).filter(({ txn }) => txn === ANN);
            return ["n1", "n2"].every((node) => holders.some((held) => held.node === node));
          },
        },
        {
          that: "n3 waits for its person, without a lock",
          holds: async ({ cluster }) => (await cluster.ballots("n3")).some(({ txn }) => txn === ANN),
        },
      ],
      picture: ANN,
    },
    {
      say: "Bob books the same seat. n1 and n2 vote no immediately, because Ann's transaction holds the lock.",
      do: async ({ cluster, begin }) => {
        // Only Ann's transaction waits for the person.
        await cluster.validate("n3", { rule: "always" });
        begin(BOB, [{ op: "put", key: "seat", value: "Bob" }]);
      },
      expect: [
        lostTo(ANN, BOB, "Bob's transaction aborts, and its answer names Ann's as the winner"),
        {
          that: "Bob holds no lock",
          holds: async ({ cluster }) => (await cluster.locks()).every(({ txn }) => txn !== BOB),
        },
      ],
      picture: BOB,
    },
    {
      say: "The person at n3 votes yes, so Ann's transaction commits.",
      do: async ({ cluster }) => {
        await cluster.castVote(ANN, "n3", true);
      },
      expect: [
        { that: "Ann's transaction committed", holds: (stage) => stage.told(ANN)?.outcome === "committed" },
        NOTHING_IN_DOUBT,
        holdAll(NODES, "seat", "Ann"),
      ],
      picture: ANN,
    },
  ],
};
