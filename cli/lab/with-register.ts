/** A tour without a cluster: with a register of decisions, two-phase commit neither blocks nor splits. */

import type { Actor } from "../prove/exploration/actor.js";
import { exploreCluster, shortestWay } from "../prove/exploration/report.js";
import type { Lab, Stage } from "./lab.js";

const TWO = { participants: 2, crashes: 1 };
const WITH_REGISTER = { ...TWO, register: true };

/** What a node has recorded, in order. */
function recordedAt({ disk, running }: Actor): string {
  const records = [...disk.log, ...(running?.lazy ?? [])];
  return records.map((record) => ("outcome" in record ? `${record.kind} ${record.outcome}` : record.kind)).join();
}

/** c1 has decided and is dead, and both participants are in doubt. */
function blocked([c1, n1, n2]: readonly Actor[]): boolean {
  const hasDecided = c1 !== undefined && recordedAt(c1) === "decided committed";
  return hasDecided && !c1.running && [n1, n2].every((node) => node && recordedAt(node) === "prepared");
}

/** c1 stays dead, and both participants have committed. */
function finished([c1, n1, n2]: readonly Actor[]): boolean {
  return !c1?.running && [n1, n2].every((node) => node && recordedAt(node) === "prepared,concluded committed");
}

/** c1 wanted to commit, and was told otherwise. */
function obeyed([c1, n1, n2]: readonly Actor[]): boolean {
  const isTold = [n1, n2].every((node) => node && recordedAt(node) === "prepared,concluded aborted");
  return isTold && c1 !== undefined && recordedAt(c1) === "claimed,decided aborted";
}

function showWay({ show, draw }: Stage, isWanted: typeof finished): void {
  const { lines, traces } = shortestWay(WITH_REGISTER, isWanted);
  show(...lines);
  draw(traces[0]);
}

export const REGISTER: Lab = {
  name: "register",
  title: "With a register two-phase commit neither blocks nor splits",
  about:
    "A register is an external decision log in which the first write wins. Participants need not wait for a crashed " +
    "coordinator, and a slow coordinator accepts the recorded decision.",
  nodes: ["c1", "n1", "n2"],
  steps: [
    {
      say:
        "The model checker visits every state of c1 and two participants, without a register and with one. Any message " +
        "may be lost, and one node may crash. Here is a run without a register.",
      do: async ({ draw }) => draw(shortestWay(TWO, blocked).traces[0]),
      expect: [
        { that: "without a register, some states block", holds: () => exploreCluster(TWO).blocking.states > 0 },
        {
          that: "with a register, no state blocks, and all nodes that have decided agree",
          holds: () => {
            const { blocking, violation } = exploreCluster(WITH_REGISTER);
            return blocking.states === 0 && violation === null;
          },
        },
      ],
    },
    {
      say:
        "c1 proposes a commit to the register, and crashes. n1 and n2 propose an abort. The register answers with the " +
        "first decision, so they commit without c1.",
      do: async (stage) => showWay(stage, finished),
      expect: [
        {
          that: "c1 is down, and both have committed",
          holds: () => shortestWay(WITH_REGISTER, finished).lines.length > 0,
        },
      ],
    },
    {
      say: "Now c1 is only slow. n1 times out, and its abort reaches the register first. c1 proposes a commit, but must abort.",
      do: async (stage) => showWay(stage, obeyed),
      expect: [{ that: "c1 has aborted as n1 did", holds: () => shortestWay(WITH_REGISTER, obeyed).lines.length > 0 }],
    },
  ],
};
