/** A tour: all nodes fail, and none decides before the last one to fail is back. */

import { areUp, ended, holdAll, isDown, type Lab, NODES, NOTHING_IN_DOUBT, type Stage } from "./lab.js";

const TXN = "last-words";

async function waitsFor({ cluster }: Stage, node: string): Promise<boolean> {
  const open = (await cluster.status()).inDoubt.find(({ txn }) => txn === TXN);
  return open?.waitingFor.includes(node) === true;
}

export const TOTAL_FAILURE: Lab = {
  name: "total-failure",
  title: "All fail, and the last to fail decides",
  about: "A node that failed early cannot know what the others decided without it. Only the last node to fail knows.",
  cluster: { coordinators: 1, protocol: "3pc" },
  steps: [
    {
      say:
        "All four nodes crash during one transaction. The participants crash after acknowledging PRE-COMMIT. c1 " +
        "crashes last, just before it commits.",
      do: async ({ cluster, begin }) => {
        for (const node of NODES) {
          await cluster.crash(node, { at: "after-precommit-ack", txn: TXN, restart: false });
        }
        await cluster.crash("c1", { at: "before-decision", txn: TXN, restart: false });
        begin(TXN, [{ op: "put", key: "will", value: "to my cat" }]);
      },
      expect: [isDown("n1"), isDown("n2"), isDown("n3"), isDown("c1")],
      picture: TXN,
    },
    {
      say:
        "n1, n2 and n3 restart. They are pre-committed, but c1 may have decided without them, so they must wait for " +
        "c1.",
      do: async ({ cluster }) => {
        await Promise.all(NODES.map((node) => cluster.restart(node)));
      },
      expect: [
        areUp(...NODES),
        { that: "they wait for c1, who may have failed last", holds: (stage) => waitsFor(stage, "c1") },
      ],
      picture: TXN,
    },
    {
      say:
        "c1 restarts. The last node to fail is now up, and knows that all voted yes. The nodes begin a new round and " +
        "commit.",
      do: ({ cluster }) => cluster.restart("c1"),
      expect: [areUp("c1"), ended(TXN, "committed"), NOTHING_IN_DOUBT, holdAll(NODES, "will", "to my cat")],
      picture: TXN,
    },
  ],
};
