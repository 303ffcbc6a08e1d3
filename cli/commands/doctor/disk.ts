/** Whether the disk keeps what it says that it keeps, how fast, and how much more it can take. */

import {
  closeSync,
  existsSync,
  fdatasyncSync,
  linkSync,
  mkdtempSync,
  openSync,
  statfsSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { SHAPE_FILE } from "../../../runtime/cluster/data-folder/cluster-file.js";
import { networkFlaw } from "../../../runtime/cluster/data-folder/folder-warnings.js";
import { storedSpecsOf } from "../../../runtime/cluster/data-folder/specs.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { fileSystemOf } from "../../../storage/file-system.js";
import { removePath } from "../../../storage/system.js";
import { bytesText } from "../../terminal/amounts.js";
import type { Check, CheckResult, Deployment } from "./check.js";

/** No device makes 4 KiB durable faster: 10 µs are less than the way to the fastest one and back. */
const IMPOSSIBLE_MS = 0.01;
const SLOW_MS = 100;
const FLUSHES = 20;
const PATIENCE_MS = 1000;
const FREE_LEAST = 1024 ** 3;

export const flushes: Check = {
  name: "flushes",
  look: ({ ground }) => {
    const ms = fastestFlush(ground);
    const found = fileSystemOf(ground);
    const memory = found?.kind === "memory" ? found.name : undefined;
    if (memory || ms < IMPOSSIBLE_MS) return [lie(ground, ms, memory)];
    const flaw = networkFlaw(ground);
    if (flaw) return [{ says: flaw.says, fix: `${flaw.next}: ayes up --data FOLDER` }];
    const says = `a flush to disk takes at least ${ms.toFixed(2)} ms, and each commit waits for one or two flushes`;
    return [ms > SLOW_MS ? { says, fix: "move the data folder to a faster disk, or accept slow commits" } : { says }];
  },
};

/** A crash of the computer would then take back what was acknowledged. */
function lie(ground: string, ms: number, memory: string | undefined): CheckResult {
  const why = memory
    ? `the file system is in memory (${memory})`
    : "something between Ayes and the disk ignores flushes";
  return {
    says:
      `a flush in ${ground} takes ${(ms * 1000).toFixed(1)} µs, which is too fast for a real disk: ${why}. ` +
      "Acknowledged commits may be lost in a power failure",
    fix: memory
      ? "put the data folder on a disk: ayes up --data FOLDER"
      : "look for libeatmydata, a mount option like nobarrier, or a virtual disk with cache=unsafe",
  };
}

export const links: Check = {
  name: "links",
  look: ({ ground }) => {
    const folder = mkdtempSync(join(ground, ".ayes-doctor-"));
    try {
      writeFileSync(join(folder, "one"), "");
      linkSync(join(folder, "one"), join(folder, "two"));
      return [{ says: "hard links are supported, so large files are written only once" }];
    } catch {
      const says = `the file system of ${ground} has no hard links (like FAT and exFAT), so large files are written twice`;
      return [
        { says, fix: "move the data folder to another file system, or accept that large files take twice as long" },
      ];
    } finally {
      removePath(folder);
    }
  },
};

/** The fastest of some: a busy computer makes flushes slower, and nothing makes them faster. */
function fastestFlush(ground: string): number {
  const folder = mkdtempSync(join(ground, ".ayes-doctor-"));
  const file = openSync(join(folder, "flushed"), "wx", 0o600);
  try {
    const page = Buffer.alloc(4096, 1);
    let fastest = Number.POSITIVE_INFINITY;
    const end = performance.now() + PATIENCE_MS;
    for (let flush = 0; flush < FLUSHES && performance.now() < end; flush += 1) {
      writeSync(file, page);
      const start = performance.now();
      fdatasyncSync(file);
      fastest = Math.min(fastest, performance.now() - start);
    }
    return fastest;
  } finally {
    closeSync(file);
    removePath(folder);
  }
}

export const space: Check = {
  name: "space",
  look: ({ folder, ground }: Deployment) =>
    [ground, ...nodesOnOtherDisks(folder)].flatMap((path) => [...spaceIn(path), ...copyingIn(path)]),
};

/** Other checks report a folder that cannot be read. */
function nodesOnOtherDisks(folder: string): string[] {
  const nodes = tryOr([], () => (existsSync(join(folder, SHAPE_FILE)) ? storedSpecsOf(folder) : []));
  return nodes
    .map((spec) => spec.folder)
    .filter((path) => tryOr(false, () => statSync(path).dev !== statSync(folder).dev));
}

function copyingIn(ground: string): CheckResult[] {
  const found = fileSystemOf(ground);
  if (found?.kind !== "copy-on-write") return [];
  const says = `${ground} is on ${found.name}, which copies on write. If that disk fills up, the nodes cannot even delete, and the process can die with SIGBUS`;
  return [
    { says, fix: "move the data folder to ext4 or XFS, or make sure that this disk never fills up", isWarning: true },
  ];
}

function spaceIn(ground: string): CheckResult[] {
  const { bavail, bsize, files, ffree } = statfsSync(ground);
  const free = bavail * bsize;
  const says = `${bytesText(free)} of disk space is free in ${ground}`;
  if (free < FREE_LEAST) {
    const fix =
      "free some space, or use a data folder on another disk. With a full disk, a cluster accepts only reads " +
      "and deletes";
    return [{ says: `${says}, less than ${bytesText(FREE_LEAST)}`, fix }];
  }
  // `files` is 0 on file systems without a table of files that could be full.
  if (files > 0 && ffree < 1000)
    return [
      {
        says: `only ${ffree} more files (inodes) can be created in ${ground}`,
        fix: "delete files that you do not need",
      },
    ];
  return [{ says }];
}
