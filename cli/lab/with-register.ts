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

/** c1 stays dead, and both participants have committed. */
function finished([c1, n1, n2]: readonly Actor[]): boolean {
  return !c1?.running && [n1, n2].every((node) => node && recordedAt(node) === "prepared,concluded committed");
}

/** c1 wanted to commit, and was told otherwise. */
function obeyed([c1, n1]: readonly Actor[]): boolean {
  const isTold = n1 !== undefined && recordedAt(n1) === "prepared,concluded aborted";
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
  steps: [
    {
      say:
        "Every state of c1 and two participants is visited, without a register and with one. Any message may be lost, and " +
        "one node may crash at any moment.",
      do: async () => undefined,
      expect: [
        { that: "without it, some states block", holds: () => exploreCluster(TWO).blocking.states > 0 },
        {
          that: "with it none does, and all that decided agree",
          holds: () => {
            const { blocking, violation } = exploreCluster(WITH_REGISTER);
            return blocking.states === 0 && violation === null;
          },
        },
      ],
    },
    {
      say:
        "c1 has asked the register to commit, and dies before it tells anybody. n1 and n2 ask there to abort. They are told " +
        "that the decision stands, and commit without c1.",
      do: async (stage) => showWay(stage, finished),
      expect: [
        {
          that: "c1 is down, and both have committed",
          holds: () => shortestWay(WITH_REGISTER, finished).lines.length > 0,
        },
      ],
    },
    {
      say: "Now c1 is only slow. n1 no longer waits for it, and is the first at the register. c1 wants to commit, and obeys.",
      do: async (stage) => showWay(stage, obeyed),
      expect: [{ that: "c1 has aborted as n1 did", holds: () => shortestWay(WITH_REGISTER, obeyed).lines.length > 0 }],
    },
  ],
};
