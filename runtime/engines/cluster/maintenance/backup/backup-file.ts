/** Writes a backup to a file. It gets its name only when all of it is on disk, and is removed if that fails. */

import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname, resolve as resolvePath } from "node:path";
import { flushFolder } from "../../../../../storage/system.js";
import { AyesError } from "../../../../api/errors.js";

/** `digest`: SHA-256 of the file, as `sha256sum` says it. */
export type Written = { file: string; bytes: number; digest: string };

/** Throws `invalid` for a place that is taken: nothing is replaced. */
export function requireNew(path: string): void {
  if (existsSync(path))
    throw new AyesError("invalid", `${path} already exists`, { next: "choose a file name that is not in use" });
}

export async function writeBackup(pieces: AsyncIterable<Uint8Array>, path: string): Promise<Written> {
  requireNew(path);
  const file = resolvePath(path);
  const draft = `${file}.part`;
  const hash = createHash("sha256");
  let bytes = 0;
  const handle = await open(draft, "w", 0o600);
  try {
    for await (const piece of pieces) {
      await handle.appendFile(piece);
      hash.update(piece);
      bytes += piece.length;
    }
    await handle.sync();
    await handle.close();
    await rename(draft, file);
  } catch (error) {
    await handle.close().catch(() => undefined);
    await rm(draft, { force: true });
    throw error;
  }
  flushFolder(dirname(file));
  return { file, bytes, digest: hash.digest("hex") };
}
