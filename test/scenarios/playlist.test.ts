/** The rows of the playlist. The grader's scripts contain the expected answers. */

import { PATIENCE_MS, poll } from "../../cli/terminal/polling.js";
import { runAyes } from "../cli/ayes.js";
import { takeCommandLane } from "../compat/lanes.js";
import { ROOT } from "../documents/pages.js";
import { skipOnWindows } from "../requirements.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { served, wordsOf } from "./served.js";
import { requirement } from "./table.js";

/** Only the grader's time limits are raised, because a busy machine starts the processes slowly. */
const LIMITS = ["--start", String(PATIENCE_MS), "--patience", String(PATIENCE_MS)];
const grade = (command: string) => runAyes(ROOT, [...wordsOf(command), ...LIMITS]);
const withGrader = { skip: skipOnWindows("process groups, which the grader needs") };

await takeCommandLane(t);

requirement(
  "Processes run three-phase commit",
  async (t, next) => {
    t.match(await grade(next()), { code: 0, out: /1 of 1 script passed\n$/ });
  },
  withGrader,
);

requirement(
  "The survivors elect",
  async (t, next) => {
    const { type, shell } = await served(t, temporaryFolder(t), ["up", "--port", "0", "--chaos"]);
    await type(next());
    const trace = `ayes ${next()}`;
    const { out } = await poll(
      () => shell(trace),
      ({ out }) => /^transaction TX5 +committed/.test(out) && out.includes("took over"),
    );
    t.match(out, /n1 took over as coordinator/);
    t.notMatch(out, /n[23] took over/);
    t.match(await type(next()), [{ node: "c1" }]);
    t.match(await grade(next()), { code: 0, out: /1 of 1 script passed\n$/ });
  },
  withGrader,
);
