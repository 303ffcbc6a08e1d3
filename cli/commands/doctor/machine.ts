/** Checks the computer: Node, memory, how many files and threads there may be, and the clock. */

import { readFileSync } from "node:fs";
import { messageOf, tryOr } from "../../../runtime/support/thrown-values.js";
import { bytesText } from "../../terminal/amounts.js";
import type { Check, CheckResult } from "./check.js";
import { lastWrittenAt } from "./folder.js";

/** The peak of a loaded server on the smallest machine that `docs/operations/sizing.md` has measured. */
const MEMORY_LEAST = 350 * 1024 ** 2;
const FILES_LEAST = 4096;
/** A cluster of four nodes has some sixty threads; the rest is for other programs. */
const THREADS_LEAST = 256;

export const node: Check = { name: "node", look: async () => [await nodeVerdict()] };

/** Checks whether the storage engine loads: it is compiled for each kind of computer. No command starts on an old Node. */
async function nodeVerdict(): Promise<CheckResult> {
  try {
    await import("../../../storage/lmdb/environment.js");
    return { says: `Node ${process.versions.node}` };
  } catch (error) {
    const [reason] = messageOf(error).split("\n");
    const fix = "reinstall on this computer, including optional dependencies: npm ci";
    return { says: `the storage engine (LMDB) cannot be loaded: ${reason}`, fix };
  }
}

export const memory: Check = { name: "memory", look: () => [memoryVerdict(process.availableMemory())] };

export function memoryVerdict(available: number): CheckResult {
  const says = `${bytesText(available)} of memory is available`;
  if (available >= MEMORY_LEAST) return { says };
  return {
    says: `${says}, less than the ${bytesText(MEMORY_LEAST)} that a loaded server takes on a machine with 512 MiB`,
    fix: "stop other processes, raise the container's memory limit, or use fewer replicas",
  };
}

export const limits: Check = {
  name: "limits",
  look: () => {
    const limit = limitsOfProcess();
    const [files, threads, space] = [limit("Max open files"), limit("Max processes"), limit("Max address space")];
    const found: CheckResult[] = [];
    if (files < FILES_LEAST) {
      found.push({
        says: `a process is limited to ${files} open files, and each connection counts as one`,
        fix: `ulimit -n ${FILES_LEAST * 4}, or LimitNOFILE= in the systemd unit`,
      });
    }
    if (threads < THREADS_LEAST) {
      found.push({
        says: `this user is limited to ${threads} threads, and each node needs about 15`,
        fix: `ulimit -u ${THREADS_LEAST * 16}, or TasksMax= in the systemd unit`,
      });
    }
    if (space !== Number.POSITIVE_INFINITY) {
      found.push({
        says:
          `a process is limited to ${bytesText(space)} of address space, and each node maps its whole storage into ` +
          "memory",
        fix: "ulimit -v unlimited, or LimitAS=infinity in the systemd unit",
      });
    }
    const shown = Number.isFinite(files) ? `up to ${files} open files` : "no limit on open files";
    return found.length > 0 ? found : [{ says: `${shown}, enough threads and address space` }];
  },
};

/** Reads the limits of this process. Without /proc there are none. */
function limitsOfProcess(): (name: string) => number {
  // Only Linux has this file.
  const text = tryOr("", () => readFileSync("/proc/self/limits", "utf8"));
  return (name) => {
    const found = new RegExp(`^${name}\\s+(\\d+)`, "m").exec(text)?.[1];
    return found === undefined ? Number.POSITIVE_INFINITY : Number(found);
  };
}

/** Ayes is younger than that: such a clock was never set. */
const FIRST_YEAR = 2026;
const JUMP_MS = 500;
const AHEAD_MS = 5000;
const FIX =
  "set the clock and keep it synchronized with NTP (timedatectl set-ntp true). " +
  "The expiry of tokens, certificates and keys depends on it";

/** The time on the clock, beside one that only counts. */
export type Instant = { wall: number; counted: number };

const began = readClocks();

export const clock: Check = {
  name: "clock",
  look: ({ folder }) => [clockVerdict(began, readClocks(), lastWrittenAt(folder))],
};

function readClocks(): Instant {
  return { wall: Date.now(), counted: performance.now() };
}

/** `writtenAt`: when the data was written last, by the same clock. */
export function clockVerdict(began: Instant, now: Instant, writtenAt: number): CheckResult {
  const date = new Date(now.wall);
  if (date.getUTCFullYear() < FIRST_YEAR)
    return { says: `the clock is set to ${date.toISOString()}, which is in the past`, fix: FIX };
  const jump = now.wall - began.wall - (now.counted - began.counted);
  if (Math.abs(jump) > JUMP_MS) return { says: `the clock has just jumped by ${Math.round(jump)} ms`, fix: FIX };
  const ahead = writtenAt - now.wall;
  if (ahead > AHEAD_MS) {
    return {
      says:
        `the data folder was last written ${Math.round(ahead / 1000)} s in the future, so the clock has moved ` +
        "backwards",
      fix: FIX,
    };
  }
  return { says: `the time is ${date.toISOString().slice(0, 19)}Z` };
}
