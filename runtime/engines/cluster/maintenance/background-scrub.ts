/**
 * Looks at all rows of the stores while their nodes serve. A store that nobody else has written is opened without that, but
 * a disk can lose what it holds, and a damaged tree would answer "not found".
 */

import { vouchFor } from "../../../../storage/lmdb/untouched.js";
import type { ErrorCode } from "../../../api/error-codes.js";
import { asAyesError } from "../../../api/errors.js";
import { type NodeSpec, targetOf } from "../../../nodes/node-spec.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import { requireRoom } from "../data-folder/room-for-copy.js";
import type { Examiners } from "../examiner/examiner.js";

/** Programs that are soon over need not pay for it. */
const AFTER_MS = 60_000;
/** A longer look would keep too many pages from being used again. `ayes verify` looks at larger stores. */
const MOST_MS = 30_000;
const FOUND: readonly ErrorCode[] = ["corrupt-data", "corrupt-log", "damaged-store"];

/** Returns the timer, so that a cluster that closes earlier can clear it. */
export function scheduleScrub(supervisor: Supervisor, examiners: Examiners, afterMs = AFTER_MS): NodeJS.Timeout {
  return setTimeout(() => void lookAtAll(supervisor, examiners), afterMs).unref();
}

async function lookAtAll(supervisor: Supervisor, examiners: Examiners): Promise<void> {
  for (const { spec } of supervisor.children()) {
    if (spec.machine !== undefined) continue;
    const isDamaged = await hasDamage(spec, examiners);
    // The cluster may be closed meanwhile, or somebody has taken the node down.
    if (isDamaged) await startAgain(spec, supervisor).catch(() => undefined);
  }
}

async function hasDamage(spec: NodeSpec, examiners: Examiners): Promise<boolean> {
  if (examiners.isClosed) return false;
  const examiner = examiners.start();
  const end = setTimeout(() => examiner.close(), MOST_MS);
  try {
    // Pages that are written meanwhile cannot be used again before the end, so the file grows.
    requireRoom(spec.folder, spec.folder);
    await examiner.open(targetOf(spec));
    return (await examiner.examine(undefined, true)).damages.length > 0;
  } catch (error) {
    return FOUND.includes(asAyesError(error).code);
  } finally {
    clearTimeout(end);
    examiner.close();
  }
}

/** Lets the node start with a look at all rows, which refuses a damaged store and says so. */
async function startAgain({ self, folder }: NodeSpec, supervisor: Supervisor): Promise<void> {
  const release = await supervisor.keepDown(self, "being checked");
  vouchFor(folder, undefined);
  await release(true);
}
