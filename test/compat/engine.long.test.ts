/** The engine behind the line protocol: scripts in the published format, one for each kind of rule, with real processes. */

import { grade, type Verdict } from "../../cli/commands/grade/grading.js";
import { PATIENCE_MS } from "../../cli/terminal/polling.js";
import { sample } from "../sample.js";
import { t } from "../tap.js";
import { submissionOf } from "./cases.js";
import { freeLanes } from "./lanes.js";

const NAMES = sample([
  "dead-before-its-vote-aborts",
  "a-restarted-process-catches-up",
  "commit-to-nobody",
  "total-failure-the-last-to-fail-returns-last",
  "length-framing-through-crashes-and-recovery",
]);
/** After each line, as the fastest published master has it. What comes later than that on a busy machine is not wrong. */
const HURRIED_MS = 1000;
const UNHURRIED_MS = 3000;

/** Plays them with so much time after each line, and so many at once: what takes long are the pauses. */
async function play(names: readonly string[], pauseMs: number, lanes: number): Promise<Verdict[]> {
  const submission = submissionOf(names, { pauseMs, startMs: PATIENCE_MS, patienceMs: pauseMs * 20 });
  return grade([submission], { lanes, firstLane: await freeLanes(lanes), judged: () => undefined });
}

t.test("scripts for the published master print what they should", { timeout: 390_000 }, async (t) => {
  const hurried = await play(NAMES, HURRIED_MS, NAMES.length);
  t.equal(hurried.length, NAMES.length, "none is missing");
  const failed = hurried.filter(({ passed }) => !passed);
  for (const { script, why } of failed) t.comment(`${script}, in a hurry: ${why}`);
  const again = failed.map(({ script }) => script);
  const unhurried = again.length > 0 ? await play(again, UNHURRIED_MS, 2) : [];
  for (const { script, passed, why } of [...hurried.filter(({ passed }) => passed), ...unhurried]) {
    t.ok(passed, script, { why });
  }
});
