/** The conversations about one write go as the explorer writes them, and its reductions lose no state of the nodes. */

import { explore, type Way } from "../../../../cli/prove/exploration/breadth-first.js";
import { conversation } from "../../../../cli/prove/exploration/requests/rehearsal.js";
import {
  Requests,
  type RequestsOptions,
  type RequestsState,
  type Step,
} from "../../../../cli/prove/exploration/requests/requests.js";
import { play } from "../../../golden/script.js";
import { sample } from "../../../sample.js";
import { t } from "../../../tap.js";

const SMALL = { participants: 2, crashes: 0 };
const ROWS: (RequestsOptions & { each: number })[] = [
  { ...SMALL, first: "counted", each: 5 },
  { ...SMALL, first: "2pc", forget: 1, each: 20 },
  { ...SMALL, first: "3pc", forget: 1, each: 20 },
];

for (const { each, ...options } of sample(ROWS)) {
  t.test(`the shipped loop does what the explorer says: ${JSON.stringify(options)}`, async (t) => {
    const system = new Requests(options, () => []);
    const ways: Way<RequestsState, Step[]>[] = [];
    let visited = 0;
    explore(system, { visit: (_, way) => void (++visited % each === 0 && ways.push(way())) });
    t.ok(ways.length > 50, `${ways.length} conversations`);
    for (const way of ways) {
      const text = conversation(system, way).join("\n");
      // The explorer's coordinator asks to forget as often as it likes. A real one limits that rate.
      if (text.split("> age c1").length > 2) continue;
      const played = play(text);
      if (played !== text) t.equal(played, text, "the conversation goes as written");
    }
  });
}
