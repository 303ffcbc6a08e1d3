/** The rows of the playlist. The grader's scripts contain the expected answers. */

import { PATIENCE_MS } from "../../cli/terminal/polling.js";
import { runAyes } from "../cli/ayes.js";
import { takeCommandLane } from "../compat/lanes.js";
import { ROOT } from "../documents/pages.js";
import { t } from "../tap.js";
import { wordsOf } from "./served.js";
import { requirement } from "./table.js";

/** Only the grader's time limits are raised, because a busy machine starts the processes slowly. */
const LIMITS = ["--start", String(PATIENCE_MS), "--patience", String(PATIENCE_MS)];
const grade = (command: string) => runAyes(ROOT, [...wordsOf(command), ...LIMITS]);

await takeCommandLane(t);

requirement("Processes run three-phase commit", async (t, next) => {
  t.match(await grade(next()), { code: 0, out: /1 of 1 script passed\n$/ });
});

requirement("The survivors elect", async (t, next) => {
  t.match(await grade(next()), { code: 0, out: /2 of 2 scripts passed\n$/ });
});
