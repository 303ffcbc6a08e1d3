/** The slice of every test run: some restarts leave nothing behind. `npm run test:restarts` does a thousand. */

import { platform } from "node:os";
import { gateSample, rounds } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { leftovers } from "./leftovers.js";
import { storm } from "./storm.js";

const unless = platform() === "linux" ? {} : { skip: "it counts in /proc" };

for (const [hosts, restarts] of gateSample(
  [
    ["threads", rounds(9, 20)],
    ["processes", rounds(7, 10)],
  ] as const,
  { first: 1 },
)) {
  t.test(`${restarts} restarts of nodes in ${hosts} under load leave nothing behind`, unless, async (t) => {
    const passed = await storm({ hosts, restarts, folder: temporaryFolder(t) });
    t.same(leftovers(passed), []);
    t.ok(passed.restarts >= restarts);
    t.ok(passed.committed > 0, `${passed.committed} commits meanwhile`);
  });
}
