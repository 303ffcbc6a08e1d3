/** A process that is killed at any statement of its migration leaves every job to the next process, exactly once. */

import { spawnSync } from "node:child_process";
import { join as joinPath } from "node:path";
import { fileURLToPath } from "node:url";
import { sqlite } from "../../../../../runtime/client.js";
import { numbers } from "../../../../contract/jobs/scene.js";
import { join } from "../../../../fixture.js";
import { unpack } from "../../../../formats/golden.js";
import { FIXTURES } from "../../../../formats/jobs/fixtures.js";
import { expectJobs } from "../../../../formats/jobs/plain-jobs.js";
import { sample } from "../../../../sample.js";
import { NO_SQLITE, openSqlite } from "../../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";
import "../warnings.js";

const START = fileURLToPath(new URL("./killed-start.js", import.meta.url));
const KILLS = 6;

function startOn(t: Test, packed: string, fatal: number): { file: string; signal: unknown; count: number } {
  const folder = temporaryFolder(t);
  unpack(packed, folder);
  const file = joinPath(folder, "app.db");
  const { signal, stdout } = spawnSync(process.execPath, [START, file, String(fatal)], { encoding: "utf8" });
  return { file, signal, count: Number(stdout) };
}

// One fixture has its jobs as keys, and the table of the other one lacks columns.
for (const { commit, file: packed } of FIXTURES.filter((one) => one.version === "0.1.0" && one.medium === "sqlite"))
  t.test(`the jobs of ${commit}`, { skip: NO_SQLITE }, async (t) => {
    const { count } = startOn(t, packed, 0);
    t.ok(count > KILLS, `the start has ${count} statements`);
    for (const before of sample(numbers(count), { stride: Math.floor(count / KILLS) }))
      await t.test(`a kill after ${before} statements`, async (t) => {
        const { file, signal } = startOn(t, packed, before + 1);
        t.equal(signal, "SIGKILL");
        await using app = await join({ db: sqlite(() => openSqlite(file)) });
        await expectJobs(t, app);
      });
  });
