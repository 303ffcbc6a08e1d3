/** Names the failures of a store. */

import { existsSync, writeSync } from "node:fs";
import { constants } from "node:os";
import { Broken } from "../../actors/protocol.js";
import { isOutOfSpace } from "../system.js";
import { isDamage } from "./environment.js";
import { isFull } from "./space.js";

/** Runs `work`, and turns what it throws into `Broken`. */
export function guarded<T>(folder: string, what: string, work: () => T, codeOf = failed): T {
  try {
    return work();
  } catch (error) {
    throw broken(folder, what, error, codeOf);
  }
}

/** Of a write it is not known how far it came, whatever the system says. */
function failed(_error: unknown): string {
  return "storage-failed";
}

const { ENOSPC } = constants.errno;
const STDERR = 2;

/** Turns an error into `Broken`. A full disk shows as one of several errors. */
function broken(folder: string, what: string, error: unknown, codeOf: typeof failed): Broken {
  if (error instanceof Broken) return error;
  // The library has written this to standard error without a line end.
  if ((error as { code?: unknown } | undefined)?.code === ENOSPC) writeSync(STDERR, "\n");
  const message = error instanceof Error ? error.message : String(error);
  const code = isDamage(error)
    ? "damaged-store"
    : isOutOfSpace(error) || (existsSync(folder) && isFull(folder))
      ? "disk-full"
      : codeOf(error);
  return new Broken(code, `${folder}: ${what}: ${message}`);
}
