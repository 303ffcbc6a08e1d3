/** The included solutions of both exercises pass all of the grader's scripts. */

import { spawnSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { grade, type Verdict } from "../../cli/commands/grade/grading.js";
import { readScripts } from "../../cli/commands/grade/playlist/script.js";
import { PATIENCE_MS } from "../../cli/terminal/polling.js";
import { runAyes } from "../cli/ayes.js";
import { skipWithout } from "../requirements.js";
import { gateSample, sample } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { PROCESS_FOLDER, SCRIPT_FOLDERS, submissionOf } from "./cases.js";
import { freeLanes } from "./lanes.js";

/** After each line, as the fastest published master has it. What comes later than that on a busy machine is not wrong. */
const HURRIED_MS = 1000;
const UNHURRIED_MS = 3000;
/** A script spends most of its time in pauses. With more at once, their starts would overload two cores. */
const LANES = 6;

/** The grader itself ends the processes and deletes their folder. `state.test.ts` covers `stopall`, which would add 61 starts. */
const folder = temporaryFolder(t);
symlinkSync(join(PROCESS_FOLDER, "process"), join(folder, "process"));

async function play(isChosen: (name: string) => boolean, pauseMs: number, lanes: number): Promise<Verdict[]> {
  const submission = submissionOf(isChosen, { pauseMs, startMs: PATIENCE_MS, patienceMs: pauseMs * 20 });
  return grade([{ ...submission, folder }], { lanes, firstLane: await freeLanes(lanes), judged: () => undefined });
}

t.test("the included playlist solution passes the scripts of the grader", { timeout: 840_000 }, async (t) => {
  const names = SCRIPT_FOLDERS.flatMap(({ folder }) => readScripts(folder).map(({ name }) => name));
  t.equal(names.length, 61, "55 scripts have lines, and 6 have lengths");
  const chosen = gateSample(sample(names, { stride: 4 }), { stride: 3, outerStride: 4 });
  const hurried = await play((name) => chosen.includes(name), HURRIED_MS, LANES);
  t.ok(hurried.length >= chosen.length);
  const failed = hurried.filter(({ passed }) => !passed);
  for (const { script, why } of failed) t.comment(`${script}, in a hurry: ${why}`);
  const again = failed.map(({ script }) => script);
  const unhurried = again.length > 0 ? await play((name) => again.includes(name), UNHURRIED_MS, 2) : [];
  for (const { script, passed, why } of [...hurried.filter(({ passed }) => passed), ...unhurried]) {
    t.ok(passed, script, { why });
  }
});

const skip = skipWithout("python3", spawnSync("python3", ["--version"]).status === 0);

t.test("the example participant passes every script of the grader", { skip }, async (t) => {
  const example = fileURLToPath(new URL("../../../cli/commands/grade/participant/example", import.meta.url));
  const times = ["--start", String(PATIENCE_MS), "--patience", String(PATIENCE_MS)];
  const ended = await runAyes(temporaryFolder(t), ["grade", example, ...times, "--at-once", "4"]);
  t.match(ended, { code: 0, out: /\n10 of 10 scripts passed\n$/ });
});
