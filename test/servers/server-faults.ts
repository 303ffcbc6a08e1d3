/** Faults of a database server's disk. They need root, and some a program that other systems may not have. */

import { execFileSync, spawn } from "node:child_process";
import { rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";

const isRoot = process.getuid?.() === 0;

/** Whether `strace` may look into processes here. */
export const CAN_FAIL_FLUSHES = isRoot && works("strace", ["-o", "/dev/null", "true"]);
/** Whether a small disk can be mounted here. */
export const CAN_FILL_DISKS = isRoot && process.platform === "linux";

function works(program: string, words: readonly string[]): boolean {
  try {
    execFileSync(program, words, { stdio: "ignore" });
    return true;
  } catch {
    return false;
  }
}

/** Has the next flush of each of these processes fail, as a broken disk does. Resolves with how to end that. */
export async function failFlushes(processes: readonly number[]): Promise<() => void> {
  const calls = "fsync,fdatasync";
  const which = processes.flatMap((id) => ["-p", String(id)]);
  const words = ["-f", ...which, "-e", `trace=${calls}`, "-e", `inject=${calls}:error=EIO:when=1`, "-o", "/dev/null"];
  const tracer = spawn("strace", words, { stdio: ["ignore", "ignore", "pipe"] });
  let attached = 0;
  await new Promise<void>((resolve) => {
    tracer.on("close", () => resolve());
    createInterface({ input: tracer.stderr }).on("line", (line) => {
      if (/attached/.test(line)) attached += 1;
      if (attached === processes.length) resolve();
    });
  });
  // After SIGINT, strace can wait forever to detach from a server that is crashing. After SIGKILL, the kernel detaches it.
  return () => void tracer.kill("SIGKILL");
}

/** Leaves no room on the disk of a folder. Returns how to free it. */
export function fillDisk(folder: string): () => void {
  const filler = join(folder, "filler");
  const { bavail, bsize } = statfsSync(folder);
  try {
    writeFileSync(filler, Buffer.alloc(bavail * bsize));
  } catch {
    // The server has written meanwhile: it is full.
  }
  return () => rmSync(filler, { force: true });
}
