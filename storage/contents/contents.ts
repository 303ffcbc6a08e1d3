/**
 * The contents of files at one node: bytes named by their digest, in a folder beside its store.
 *
 * An upload stages a content in `staged/`, whole and on disk, under its digest. Before the node promises a file that
 * needs it, it gives the same bytes a second name. That name belongs to the node, and goes when no file needs the
 * content any more. What is staged is removed by the upload, which may have to try again.
 */

import { existsSync, lstatSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Digest } from "../../actors/data/file.js";
import { Broken } from "../../actors/protocol.js";
import { flushFolder, linkOrCopy, removeOpenFile, replaceFile, unlessHeld } from "../system.js";

export interface Contents {
  /** Takes over a staged content, in place of one that is here. True if the content is here then. */
  take(digest: Digest): boolean;
  /** Takes over what was staged to replace a lost or damaged content. */
  mend(digest: Digest): boolean;
  /** Makes durable what was taken over. */
  flush(): void;
  all(): Iterable<Digest>;
  /** Whether there is a file of it, whatever is in it. */
  isThere(digest: Digest): boolean;
  /** Removes a content. One that is being read stays for its reader. */
  remove(digest: Digest): void;
}

export function contentsFolder(node: string): string {
  return join(node, "contents");
}

export function stagedFolder(node: string): string {
  return join(node, "staged");
}

/** The staged name of a content that replaces a lost or damaged one. No upload uses it. */
export function mendingName(digest: Digest): string {
  return `${digest}.mending`;
}

export const DIGEST: RegExp = /^[0-9a-f]{64}$/;
/** The name of a content on its way to its place. */
export const DRAFT = "draft";
/** On Windows, a content that is being read has this suffix for a moment while it is replaced. */
export const REPLACED = ".replaced";
const LINK_TRIES = 100;

/** Contents in folders. Throws `Broken` (`storage-failed`) when the disk refuses. */
export class FolderContents implements Contents {
  readonly #kept: string;
  readonly #staged: string;
  readonly #digests: Set<Digest>;
  readonly #around: (flush: () => void) => void;
  /** Whether all that was taken over is on disk. */
  #flushed = true;

  /** `around` runs each flush, for example to show a supervisor that the node waits for its disk. */
  constructor(node: string, around: (flush: () => void) => void = (flush) => flush()) {
    this.#around = around;
    this.#kept = contentsFolder(node);
    this.#staged = stagedFolder(node);
    for (const folder of [this.#kept, this.#staged]) mkdirSync(folder, { recursive: true, mode: 0o700 });
    this.#discard(DRAFT);
    for (const name of readdirSync(this.#kept).filter((name) => name.endsWith(REPLACED))) {
      const digest = name.slice(0, -REPLACED.length);
      if (this.isThere(digest)) this.#discard(name);
      else replaceFile(join(this.#kept, name), join(this.#kept, digest));
    }
    this.#digests = new Set(readdirSync(this.#kept).filter((name) => DIGEST.test(name) && this.isThere(name)));
  }

  take(digest: Digest): boolean {
    return this.#place(digest, digest) ?? this.#digests.has(digest);
  }

  mend(digest: Digest): boolean {
    return this.#place(digest, mendingName(digest)) ?? false;
  }

  flush(): void {
    if (this.#flushed) return;
    this.#around(() => this.#guarded(() => flushFolder(this.#kept)));
    this.#flushed = true;
  }

  all(): Iterable<Digest> {
    return [...this.#digests];
  }

  isThere(digest: Digest): boolean {
    return lstatSync(join(this.#kept, digest), { throwIfNoEntry: false })?.isFile() === true;
  }

  remove(digest: Digest): void {
    this.#digests.delete(digest);
    // If another program holds the file, the next start removes it.
    this.#guarded(() => unlessHeld(() => this.#discard(digest)));
  }

  /**
   * Puts a staged content in its place in one step, so that a crash leaves the old one or the new one. Anything else
   * under its name is removed. The old one may be the same file: then it is not replaced, and the draft stays.
   * Returns undefined if nothing is staged, and false if another program holds the old content.
   */
  #place(digest: Digest, staged: string): boolean | undefined {
    const [kept, draft] = [join(this.#kept, digest), join(this.#kept, DRAFT)];
    return this.#guarded(() => {
      if (!linked(join(this.#staged, staged), draft)) return undefined;
      this.#flushed = false;
      if (!this.isThere(digest)) this.#discard(digest);
      const isPlaced = unlessHeld(() => {
        replaceFile(draft, kept, kept + REPLACED);
        return true;
      });
      this.#discard(DRAFT);
      if (!isPlaced) return false;
      unlessHeld(() => this.#discard(digest + REPLACED));
      this.#digests.add(digest);
      return true;
    });
  }

  #discard(name: string): void {
    removeOpenFile(join(this.#kept, name), this.#staged);
  }

  #guarded<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      throw new Broken("storage-failed", `${this.#kept}: ${error instanceof Error ? error.message : error}`);
    }
  }
}

/** Gives a file a second name. False when there is none. A file that is being replaced at this moment is tried again. */
function linked(source: string, target: string): boolean {
  for (let tries = 1; ; tries += 1) {
    try {
      linkOrCopy(source, target);
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      if (!existsSync(source) || tries === LINK_TRIES) return false;
    }
  }
}
