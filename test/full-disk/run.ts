/** `node dist/test/full-disk/run.js [FIRST [COUNT [ext4|xfs|tmpfs]...]]`: another program fills the disk, by seed. It needs root. */

import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const ROUND = fileURLToPath(new URL("./round.js", import.meta.url));
/** Few inodes, so that taking all of them is quick. */
const FORMATS: Readonly<Record<string, readonly string[]>> = {
  ext4: ["-q", "-b", "4096", "-m", "0", "-N", "1024"],
  xfs: ["-q", "-i", "maxpct=1"],
};

function mount(system: string, image: string, disk: string): void {
  const flags = FORMATS[system];
  if (!flags) return void execFileSync("mount", ["-t", "tmpfs", "-o", "size=400m,nr_inodes=1024", "tmpfs", disk]);
  execFileSync("truncate", ["-s", "480M", image]);
  execFileSync(`mkfs.${system}`, [...flags, image], { stdio: "pipe" });
  execFileSync("mount", ["-o", "loop", image, disk]);
}

function passes(system: string, seed: number): boolean {
  const folder = mkdtempSync(join(tmpdir(), "ayes-full-"));
  const disk = join(folder, "disk");
  mkdirSync(disk);
  try {
    mount(system, join(folder, "image"), disk);
    const words = [ROUND, String(seed), disk, folder];
    const { status, signal, stdout, stderr } = spawnSync(process.execPath, words, {
      encoding: "utf8",
      timeout: 180_000,
    });
    const verdict = status === 0 ? "passed" : `FAILED with ${signal ?? `exit code ${status}`}\n${stderr.slice(-3000)}`;
    process.stdout.write(`${system} ${seed} ${stdout.trim()}: ${verdict}\n`);
    return status === 0;
  } finally {
    spawnSync("umount", ["-l", disk]);
    rmSync(folder, { recursive: true, force: true });
  }
}

if (process.env.AYES_OWN_MOUNTS) {
  const [first = "0", count = "1", ...systems] = process.argv.slice(2);
  for (let seed = Number(first); seed < Number(first) + Number(count); seed += 1) {
    for (const system of systems.length > 0 ? systems : ["ext4", "xfs", "tmpfs"]) {
      if (!passes(system, seed)) process.exitCode = 1;
    }
  }
} else {
  // A mount namespace ends with its processes, so an interrupted run leaves no mount behind.
  const env = { ...process.env, AYES_OWN_MOUNTS: "1" };
  const words = ["-m", process.execPath, ...process.argv.slice(1)];
  process.exitCode = spawnSync("unshare", words, { env, stdio: "inherit" }).status ?? 2;
}
