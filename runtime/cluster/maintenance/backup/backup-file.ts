/** Writes a backup to a file. It gets its name only when all of it is on disk, and is removed if that fails. */

import { createHash } from "node:crypto";
import { existsSync, lstatSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, resolve as resolvePath } from "node:path";
import { flushFolder, publishFile, removeFile, unlessHeld } from "../../../../storage/system.js";
import { AyesError } from "../../../api/errors.js";
import { onExit } from "../../../support/on-exit.js";
import { messageOf } from "../../../support/thrown-values.js";
import { ownDraft } from "../../data-folder/own-draft.js";

/** `digest`: SHA-256 of the file, as `sha256sum` says it. */
export type Written = { file: string; bytes: number; digest: string };

/** Throws `invalid` for a place that is taken: nothing is replaced. */
export function requireNew(path: string): void {
  if (existsSync(path))
    throw new AyesError("invalid", `${path} already exists, so nothing was written`, {
      next: "choose a file name that is not in use",
    });
}

export async function writeBackup(
  pieces: AsyncIterable<Uint8Array>,
  path: string,
  warn?: (message: string) => void,
): Promise<Written> {
  requireNew(path);
  const file = resolvePath(path);
  const draft = ownDraft(file);
  const hash = createHash("sha256");
  let bytes = 0;
  const remove = (): void => unlessHeld(() => removeFile(draft));
  const handle = await open(draft, "wx", 0o600);
  const forget = onExit(remove);
  try {
    for await (const piece of pieces) {
      await handle.appendFile(piece);
      hash.update(piece);
      bytes += piece.length;
    }
    await handle.sync();
    await handle.close();
    // A symbolic link to a backup that was deleted holds no data, and gives way.
    if (!existsSync(file) && lstatSync(file, { throwIfNoEntry: false })?.isSymbolicLink()) removeFile(file);
    publishFile(draft, file);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") requireNew(path);
    throw error;
  } finally {
    await handle.close().catch(() => undefined);
    forget();
    remove();
  }
  try {
    flushFolder(dirname(file));
  } catch (error) {
    const says = `${file} is complete, but a power failure may lose it, because its folder cannot be flushed: ${messageOf(error)}`;
    // Some file systems and permissions allow no flush of a folder at all.
    if (!["EINVAL", "ENOTSUP", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? ""))
      throw new AyesError("unavailable", says, { next: "check the disk, and take the backup again" });
    warn?.(says);
  }
  return { file, bytes, digest: hash.digest("hex") };
}
