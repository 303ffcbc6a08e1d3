/** Carries the contents of files over from a node's old storage into the draft of its new one. */

import { link, lstat, mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Digest } from "../../actors/data/file.js";
import { requireHarmless } from "../links.js";
import { flushFolder, linkOrCopy } from "../system.js";
import { contentsFolder, DIGEST } from "./contents.js";

/** Returns the size of each content in a node's folder, except for those in `known`. */
export async function contentSizes(node: string, known: ReadonlySet<Digest> = new Set()): Promise<Map<Digest, number>> {
  const sizes = new Map<Digest, number>();
  for (const digest of await digestsIn(node)) {
    const found = known.has(digest)
      ? undefined
      : await lstat(join(contentsFolder(node), digest)).catch(() => undefined);
    if (found) sizes.set(digest, found.size);
  }
  return sizes;
}

/**
 * Gives each content a second name in the draft, which takes no space. The node removes those that no file needs when it starts.
 * Without hard links the content is copied, after `requireRoom` has accepted its size. A second call adds only the new contents.
 */
export async function keepContents(node: string, draft: string, requireRoom: (bytes: number) => void): Promise<void> {
  requireHarmless(contentsFolder(node));
  await mkdir(contentsFolder(draft), { recursive: true, mode: 0o700 });
  const kept = await digestsIn(draft);
  for (const digest of await digestsIn(node)) {
    if (kept.has(digest)) continue;
    const [source, target] = [join(contentsFolder(node), digest), join(contentsFolder(draft), digest)];
    await link(source, target)
      .catch(async () => {
        requireRoom((await lstat(source)).size);
        linkOrCopy(source, target);
      })
      .catch((error: NodeJS.ErrnoException) => {
        // The content has been deleted, or cannot be read any more.
        if (!UNREADABLE.includes(error.code)) throw error;
      });
  }
  flushFolder(contentsFolder(draft));
  flushFolder(draft);
}

/** The folder of a damaged node may be missing or unreadable. Any other error must not pass for a folder without contents. */
const UNREADABLE: readonly unknown[] = ["ENOENT", "ENOTDIR", "EIO", "EUCLEAN", "EBADMSG", "EACCES"];

export async function digestsIn(node: string): Promise<Set<Digest>> {
  const entries = await readdir(contentsFolder(node), { withFileTypes: true }).catch((error: NodeJS.ErrnoException) => {
    if (!UNREADABLE.includes(error.code)) throw error;
    return [];
  });
  return new Set(entries.flatMap((entry) => (entry.isFile() && DIGEST.test(entry.name) ? [entry.name] : [])));
}
