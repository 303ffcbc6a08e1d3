/**
 * Reads and writes the promise of an attached folder: all changes of a transaction, on disk before it begins. With the
 * promise the folder has voted yes, and only the end of the transaction decides whether the staged files are published.
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { fileReplaced, flushFolder, retryHeld } from "../../../storage/system.js";
import { type Layout, onDisk } from "./layout.js";

/** One file: the digest of what was there and of what shall be. `null`: none. What shall be is staged under a name. */
export type Step = { path: string; before: string | null } & (
  | { after: string; staged: string }
  | { after: null; staged: null }
);

export type Intent = {
  /** The transaction. */
  txn: string;
  /** The version of the folder's row in the cluster that it replaces. None for the first one. */
  prior: string | null;
  /** The transaction that it takes back. */
  undoes?: string;
  steps: readonly Step[];
};

const INTENT_FILE = "intent.json";
/** The last promise that was kept. */
const UNDO_FILE = "undo.json";

export function readIntent(layout: Layout): Promise<Intent | undefined> {
  return layout.read<Intent>(INTENT_FILE);
}

/** Votes yes: the promise is durable when it returns. Throws `disk-full` or `unavailable`; then there is no vote. */
export function writeIntent(layout: Layout, intent: Intent): void {
  try {
    flushFolder(layout.staged);
    layout.write(INTENT_FILE, intent);
  } catch (error) {
    onDisk(error as NodeJS.ErrnoException);
  }
}

/** Drops a promise that was aborted. If a crash undoes that, the cluster answers again that it was aborted. */
export async function dropIntent(layout: Layout): Promise<void> {
  await retryHeld(() => rm(join(layout.own, INTENT_FILE), { force: true }));
}

/** Turns a promise whose files are all on disk into the one that can be undone, in one step. */
export async function retireIntent(layout: Layout): Promise<void> {
  await fileReplaced(join(layout.own, INTENT_FILE), join(layout.own, UNDO_FILE));
  flushFolder(layout.own);
}

/** The last transaction that changed the folder, unless that has taken back another one. */
export async function undoable(layout: Layout): Promise<Intent | undefined> {
  const last = await layout.read<Intent>(UNDO_FILE);
  return last?.undoes === undefined ? last : undefined;
}

/** The path where a step keeps the file that it replaces or deletes. */
export function keptFile(layout: Layout, txn: string, step: number): string {
  return join(layout.kept, txn, String(step));
}
