/** A tour: all nodes fail, and none decides before the last one to fail is back. */

import { until } from "../terminal/polling.js";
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
  experiment: { says: "Kill all nodes after the votes, and restart them one by one", protocol: "3pc" },
  steps: [
    {
      say:
        "All four nodes crash during one transaction. The participants vote yes, and crash before they log PRE-COMMIT. c1 " +
        "commits alone, and crashes last.",
      do: async ({ cluster, begin, told }) => {
        // Without acknowledgements, c1 reaches its decision only after it has seen all three crashes.
        for (const node of NODES) {
          await cluster.crash(node, { at: "before-precommit-ack", txn: TXN, restart: false });
        }
        begin(TXN, [{ op: "put", key: "will", value: "to my cat" }]);
        await until("c1 has decided", () => told(TXN) !== undefined);
        await cluster.crash("c1", { restart: false });
      },
      expect: [isDown("n1"), isDown("n2"), isDown("n3"), isDown("c1")],
      picture: TXN,
    },
    {
      say: "n1, n2 and n3 restart, all in doubt. Survivors in that state would abort. But these nodes were down and may have missed a decision, so they wait for c1.",
      do: async ({ cluster }) => {
        for (const node of NODES) await cluster.restart(node);
      },
      expect: [
        areUp(...NODES),
        { that: "they wait for c1, who may have failed last", holds: (stage) => waitsFor(stage, "c1") },
      ],
      picture: TXN,
    },
    {
      say: "c1 restarts. As the last node to fail, it has the outcome in its log. The others ask it, and commit.",
      do: ({ cluster }) => cluster.restart("c1"),
      expect: [areUp("c1"), ended(TXN, "committed"), NOTHING_IN_DOUBT, holdAll(NODES, "will", "to my cat")],
      picture: TXN,
    },
  ],
};
