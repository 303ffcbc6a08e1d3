/** Checks the computer: Node, memory, how many files and threads there may be, and the clock. */

import { readFileSync } from "node:fs";
import { nodeAdvice } from "../../../runtime/api/node-version.js";
import { messageOf } from "../../../runtime/api/thrown.js";
import { bytesText } from "../../terminal/amounts.js";
import type { Check, CheckResult } from "./check.js";
import { lastWrittenAt } from "./folder.js";

const MEMORY_LEAST = 512 * 1024 ** 2;
const FILES_LEAST = 4096;
/** A cluster of four nodes has some sixty threads; the rest is for other programs. */
const THREADS_LEAST = 256;

export const node: Check = {
  name: "node",
  look: async () => [await nodeVerdict(process.versions.node)],
};

/** Checks the version of Node, and whether the store loads: it is compiled for each kind of computer. */
export async function nodeVerdict(version: string): Promise<CheckResult> {
  const says = `Node ${version}`;
  const fix = nodeAdvice(version);
  if (fix !== undefined) return { says: `${says} is not one of those that ayes is made for`, fix };
  try {
    await import("../../../storage/environment.js");
    return { says };
  } catch (error) {
    const [reason] = messageOf(error).split("\n");
    const fix = "install again on this computer, with optional dependencies: npm ci";
    return { says: `the store cannot be loaded: ${reason}`, fix };
  }
}

export const memory: Check = { name: "memory", look: () => [memoryVerdict(process.availableMemory())] };

export function memoryVerdict(available: number): CheckResult {
  const says = `${bytesText(available)} of memory are available`;
  if (available >= MEMORY_LEAST) return { says };
  return {
    says: `${says}, less than ${bytesText(MEMORY_LEAST)}`,
    fix: "end something else, raise the limit of the container, or use fewer replicas",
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
        says: `a process may have ${files} files open, and each connection is one`,
        fix: `ulimit -n ${FILES_LEAST * 4}, or LimitNOFILE= in its systemd unit`,
      });
    }
    if (threads < THREADS_LEAST) {
      found.push({
        says: `a user may have ${threads} threads, and each node takes some fifteen`,
        fix: `ulimit -u ${THREADS_LEAST * 16}, or TasksMax= in its systemd unit`,
      });
    }
    if (space !== Number.POSITIVE_INFINITY) {
      found.push({
        says: `a process may map ${bytesText(space)} at most, and stores are mapped as a whole`,
        fix: "ulimit -v unlimited, or LimitAS=infinity in its systemd unit",
      });
    }
    const shown = Number.isFinite(files) ? `${files} open files` : "no limit on files";
    return found.length > 0 ? found : [{ says: `${shown}, enough threads and address space` }];
  },
};

/** Reads the limits of this process. Without /proc there are none. */
function limitsOfProcess(): (name: string) => number {
  let text = "";
  try {
    text = readFileSync("/proc/self/limits", "utf8");
  } catch {
    // Only Linux has this file.
  }
  return (name) => {
    const found = new RegExp(`^${name}\\s+(\\d+)`, "m").exec(text)?.[1];
    return found === undefined ? Number.POSITIVE_INFINITY : Number(found);
  };
}

/** Ayes is younger than that: such a clock was never set. */
const FIRST_YEAR = 2026;
const JUMP_MS = 500;
const AHEAD_MS = 5000;
const FIX = "set it, and keep it right with NTP (timedatectl set-ntp true): tokens, certificates and keys expire by it";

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
  if (date.getUTCFullYear() < FIRST_YEAR) return { says: `the clock says ${date.toISOString()}`, fix: FIX };
  const jump = now.wall - began.wall - (now.counted - began.counted);
  if (Math.abs(jump) > JUMP_MS) return { says: `the clock has just jumped by ${Math.round(jump)} ms`, fix: FIX };
  const ahead = writtenAt - now.wall;
  if (ahead > AHEAD_MS) {
    return { says: `the data was written ${Math.round(ahead / 1000)} s from now: the clock has gone back`, fix: FIX };
  }
  return { says: `it is ${date.toISOString().slice(0, 19)}Z` };
}
