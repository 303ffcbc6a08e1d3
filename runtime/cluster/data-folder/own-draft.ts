/** Names the draft of a file that a command writes. Each run has its own draft, and removes the drafts of killed runs. */

import { createHash, randomBytes } from "node:crypto";
import { lstatSync, readdirSync, rmSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { tryOr } from "../../support/thrown-values.js";
import { isRunning, ownProcess } from "./lock-note.js";

/** The name says where the writer runs, and has its process number. */
const NAME = /^ayes-([0-9a-f]{12})-(\d+)-[0-9a-f]{8}\.part$/;
/** A writer in another container or on another computer counts as killed when it has written nothing for this long. */
const ABANDONED_MS = 24 * 60 * 60_000;

/** Returns an unused path next to `target`. */
export function ownDraft(target: string): string {
  const folder = dirname(target);
  const { pid, startedAt, container } = ownProcess();
  const [boot] = startedAt.split("/");
  const here = createHash("sha256").update(`${hostname()} ${boot} ${container}`).digest("hex").slice(0, 12);
  for (const name of tryOr([], () => readdirSync(folder))) {
    const [, place, writer] = NAME.exec(name) ?? [];
    const path = join(folder, name);
    const isKilled = (): boolean =>
      (place === here && !isRunning(Number(writer))) || lstatSync(path).mtimeMs < Date.now() - ABANDONED_MS;
    // The draft may belong to another user, or another run may have just removed it.
    if (place) tryOr(undefined, () => isKilled() && rmSync(path, { recursive: true }));
  }
  return join(folder, `ayes-${here}-${pid}-${randomBytes(4).toString("hex")}.part`);
}
