/** `node dist/test/machines/advice/run.js [FIRST [COUNT]]` plays the stories of these seeds, and prints the operator's commands. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { storyOf } from "./stories.js";
import { play } from "./trial.js";

const [first = 1, count = 1] = process.argv.slice(2).map(Number);

for (let seed = first; seed < first + count; seed += 1) {
  const folder = mkdtempSync(join(tmpdir(), "ayes-advice-"));
  const story = storyOf(seed);
  const { commands, violation } = await play(story, folder);
  process.stdout.write(`seed ${seed} ${violation ? "FAILED" : "ok"}: ${commands.join("; ")}\n`);
  if (violation) {
    process.stdout.write(`${JSON.stringify(story)} in ${folder}\n${violation}\n`);
    process.exitCode = 1;
  } else rmSync(folder, { recursive: true });
}
