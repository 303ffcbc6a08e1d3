/** Temporary folders that end with their test. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isHeld } from "../../storage/system.js";
import type { Test } from "../tap.js";

/** A new empty folder, removed when the test is over. */
export function temporaryFolder(t: Test): string {
  const folder = mkdtempSync(join(tmpdir(), "ayes-test-"));
  t.teardown(() => remove(folder));
  return folder;
}

/** A process that is still closing can add a file meanwhile. `maxRetries` of `rmSync` does not help, because it never lists the folder again. */
async function remove(folder: string): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return rmSync(folder, { recursive: true, force: true });
    } catch (error) {
      // Windows keeps the files that this process has open, such as those of a storage whose start has failed.
      if (isHeld(error) && attempt === 10) return;
      if ((!isHeld(error) && (error as NodeJS.ErrnoException).code !== "ENOTEMPTY") || attempt === 50) throw error;
      await sleep(100);
    }
  }
}
