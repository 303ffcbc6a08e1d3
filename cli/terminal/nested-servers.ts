/**
 * Lets commands find a server whose data folder lies deeper below the working folder, as with `--data var/db`. Searching the
 * tree would slow down every command, so such a server leaves a link in the temporary folder. The link is only a hint: the
 * lock file of the data folder proves that the server runs, and that it belongs to this user.
 */

import { mkdirSync, readdirSync, symlinkSync, unlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve, sep } from "node:path";
import { liveNoteIn } from "../../runtime/cluster/data-folder/lock-note.js";
import { tryOr } from "../../runtime/support/thrown-values.js";

function linkFolder(): string {
  return join(tmpdir(), `ayes-servers-${process.getuid?.() ?? 0}`);
}

/** Links to the data folders of this user's servers, in any working folder. */
export function nestedFolders(): string[] {
  return tryOr([], () => readdirSync(linkFolder())).map((name) => join(linkFolder(), name));
}

/** Returns how to remove the link. Without a writable temporary folder, the server runs, but commands need its URL. */
export function announceNested(folder: string): () => void {
  const link = join(linkFolder(), `ayes-${process.pid}`);
  const remove = (path: string): void => tryOr(undefined, () => unlinkSync(path));
  return tryOr(
    () => undefined,
    () => {
      const target = resolve(folder);
      if (!dirname(target).startsWith(process.cwd() + sep)) return () => undefined;
      mkdirSync(linkFolder(), { recursive: true, mode: 0o700 });
      // A server that was killed has left its link.
      for (const left of nestedFolders()) if (/ayes-\d+$/.test(left) && !liveNoteIn(left)) remove(left);
      symlinkSync(target, link, "junction");
      return () => remove(link);
    },
  );
}
