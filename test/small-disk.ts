/** Small disks in memory, which can be full without harm to anybody. Only root can mount them. */

import { spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmSync, statSync, truncateSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Test } from "./tap.js";

export const MIB = 1024 * 1024;

/** The folder of a disk that ends with the test, or nothing where it cannot be mounted. */
export function smallDisk(t: Pick<Test, "teardown">, mib: number): string | undefined {
  const folder = mkdtempSync(join(tmpdir(), "ayes-disk-"));
  const isMounted = spawnSync("mount", ["-t", "tmpfs", "-o", `size=${mib}m`, "tmpfs", folder]).status === 0;
  t.teardown(() => {
    if (isMounted) spawnSync("umount", ["-l", folder]);
    rmSync(folder, { recursive: true, force: true });
  });
  return isMounted ? folder : undefined;
}

/** Why a test is skipped that got none. */
export const noDisk = (disk: string | undefined) => disk === undefined && "only root can mount a small disk";

/** Takes all that is left of a disk, to the last byte. Returns how to give it back. */
export function fillUp(disk: string): () => void {
  const path = join(disk, "ballast");
  const file = openSync(path, "a");
  for (const block of [Buffer.alloc(MIB), Buffer.alloc(4096), Buffer.alloc(1)]) {
    try {
      while (writeSync(file, block) > 0);
    } catch {
      // No more of this size.
    }
  }
  closeSync(file);
  return () => rmSync(path);
}

/** Takes all but these bytes of a disk. Returns how to give them back. */
export function leaveFree(disk: string, bytes: number): () => void {
  const [free, path] = [fillUp(disk), join(disk, "ballast")];
  truncateSync(path, statSync(path).size - bytes);
  return free;
}
