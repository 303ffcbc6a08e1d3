/** Planted bugs about positions and followers. */

import type { Mutant } from "./mutants.js";

const POSITIONS = "actors/reads/positions.js";
const MEMBERSHIP = "actors/membership/membership.js";

function wrongLeap(name: string, conversation: string, find: string, put: string): Mutant {
  const patches = [{ file: MEMBERSHIP, find, put }];
  return { name: `POS8, ${name}`, test: "test/golden/golden.test.js", only: `${conversation}.txt`, patches };
}

export const POSITION_MUTANTS: readonly Mutant[] = [
  wrongLeap(
    "a leader leaps once for several failed members",
    "positions-a-leader-leaps-for-each-failed-member",
    "this.#leaps += 1)",
    "this.#leaps = failed)",
  ),
  wrongLeap(
    "a leader leaps while the members change",
    "positions-no-leap-while-the-members-change",
    " || this.#locks.writer(VIEW_KEY) !== undefined",
    "",
  ),
  wrongLeap(
    "a founder does not leap",
    "positions-a-founder-leaps-for-each-failed-member",
    "this.leapOverFailed(last);",
    "",
  ),
  {
    name: "POS3, a watch that resumes skips the other commits with the same number",
    patches: [{ file: "runtime/encoding/positions.js", find: "mark === ALL || last === 0", put: "true" }],
  },
  {
    name: "a follower is told that a turn is complete before its commit is durable",
    patches: [
      {
        file: "actors/node.js",
        find: "turn.send(this.#followers.wake(turn));",
        put: "turn.frontier = this.#transactions.positions.frontier;\n        turn.send(this.#followers.wake(turn));",
      },
    ],
  },
  {
    name: "how far positions have come is lost with a restart",
    patches: [
      {
        file: POSITIONS,
        find: "this.#clock = clock;\n        this.#begin = begin;\n        // The store",
        put: "this.#clock = 0;\n        this.#begin = begin;\n        // The store",
      },
    ],
  },
  {
    name: "a decision stands where the last vote proposed, not where the highest did",
    patches: [
      {
        file: "actors/two-phase/variants/vote-count.js",
        find: "position: Math.max(count.position, position)",
        put: "position",
      },
    ],
  },
  {
    name: "a follower is told of what stands above an undecided promise",
    patches: [
      {
        file: POSITIONS,
        find: "        for (const lowest of this.#promised.values())\n            return lowest - 1;\n",
        put: "",
      },
    ],
  },
];
