/** A tour without a cluster: three-phase commit splits when its failure detector is wrong, as under a partition. */

import type { Actor } from "../prove/exploration/actor.js";
import { exploreProcesses, shortestRun } from "../prove/exploration/report.js";
import type { Lab, Stage } from "./lab.js";

const TWO = { processes: 2, crashes: 0, rounds: 2 };

/** The shortest conversation that leads to a contradiction, if there is any. */
function split(partition: boolean): readonly string[] {
  return exploreProcesses({ ...TWO, partition }).violation?.conversation ?? [];
}

function hasCommitted({ disk }: Actor): boolean {
  return disk.log.some((record) => record.kind === "concluded" && record.outcome === "committed");
}

function showSplit({ show, draw }: Stage): void {
  const { violation, traces } = exploreProcesses({ ...TWO, partition: true });
  show(...(violation?.conversation ?? []));
  draw(traces?.()[0]);
}

export const PARTITION: Lab = {
  name: "partition",
  title: "Three-phase commit splits under a partition",
  about:
    "The protocol must know which nodes have failed. If a network partition looks like a crash, the two sides can decide differently.",
  nodes: ["n1", "n2"],
  experiment: {
    says: "With “A timeout means dead”, cut the links of one replica and split the transaction yourself",
    protocol: "3pc",
    timeoutMeansDead: true,
  },
  steps: [
    {
      say: "The model checker visits every state of two nodes whose failure detector is always right. Here is one run: both commit.",
      do: async ({ draw }) => draw(shortestRun({ ...TWO, partition: false }, (actors) => actors.every(hasCommitted))),
      expect: [{ that: "in every state, all nodes that have decided agree", holds: () => split(false).length === 0 }],
    },
    {
      say:
        "Now the link is cut, and each node believes that the other has crashed. Coordinator n1 knows that all voted yes, " +
        "and commits alone. n2 is in doubt, and aborts alone.",
      do: async (stage) => showSplit(stage),
      expect: [
        {
          that: "n1 committed, and n2 aborted",
          holds: () => {
            const last = split(true).at(-1) ?? "";
            return /n1 is up \(.*concluded t1 committed.*n2 is up \(.*concluded t1 aborted/.test(last);
          },
        },
      ],
    },
  ],
};
