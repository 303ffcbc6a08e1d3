/** An operator who only follows the advice ends every failure. `run.ts` plays more seeds. */

import { gateSample, rounds, sample, seeds } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { type Story, storyOf } from "./stories.js";
import { play } from "./trial.js";

const TWO = ["B", "C"];
const skip = process.platform !== "linux" && "a snapshot needs /proc";

/** The advice has failed in each of these stories. */
const KNOWN: Record<string, Story> = {
  "a restored participant remembers a later epoch than the coordinator": {
    participants: TWO,
    failures: [{ machine: "C", kind: "restored from this run" }],
    isCoordinatorLate: true,
  },
  "only the neighbours remember the last epoch of an emptied participant": {
    participants: ["B", "C", "D"],
    restarted: "C",
    failures: [{ machine: "C", kind: "emptied" }],
  },
  "a restored participant starts below the epoch that its neighbour remembers": {
    participants: TWO,
    restarted: "C",
    failures: [{ machine: "C", kind: "restored from this run" }],
  },
  "a participant returns with the disk that a repair has retired": {
    participants: TWO,
    past: { kind: "repaired", machine: "B" },
    failures: [{ machine: "B", kind: "restored from an earlier run" }],
  },
  "the only complete replica is down": {
    participants: TWO,
    failures: [
      { machine: "B", kind: "emptied" },
      { machine: "C", kind: "killed" },
    ],
  },
  "the coordinator's disk is empty while a participant is down": {
    participants: TWO,
    failures: [
      { machine: "A", kind: "emptied" },
      { machine: "B", kind: "killed" },
    ],
  },
  "the coordinator and a participant lose their disks": {
    participants: TWO,
    failures: [
      { machine: "A", kind: "emptied" },
      { machine: "B", kind: "emptied" },
    ],
  },
  "only the coordinator's disk is current": {
    participants: TWO,
    failures: TWO.map((machine) => ({ machine, kind: "restored from this run" })),
  },
};

const drawn = seeds(rounds(1, 3)).map((seed): [string, Story] => [`seed ${seed}`, storyOf(seed)]);

for (const [name, story] of gateSample([...sample(Object.entries(KNOWN), { stride: 4 }), ...drawn], {
  stride: 3,
  outerStride: 4,
})) {
  t.test(name, { skip }, async (t) => {
    const { commands, violation } = await play(story, temporaryFolder(t));
    t.equal(violation, undefined, `${JSON.stringify(story)}: ${commands.join("; ")}`);
  });
}
