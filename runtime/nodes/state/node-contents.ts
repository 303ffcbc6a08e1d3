/**
 * Keeps the contents of files at one node, within its turns: what a promise needs is on disk before it leaves (FILE1),
 * and what no file needs any more is removed (FILE3). So no content is removed between a vote and what the vote rests
 * on.
 */

import { CONTENTS, type Digest, markIn, marksOf } from "../../../actors/data/file.js";
import { afterKey } from "../../../actors/data/key-order.js";
import type { HeldLocks } from "../../../actors/locks.js";
import type { Output } from "../../../actors/protocol.js";
import { letsGo } from "../../../actors/record.js";
import type { Key } from "../../../actors/transaction.js";
import type { Contents } from "../../../storage/contents/contents.js";
import type { Storage } from "../../../storage/storage.js";

export type Promises = { locks(): readonly HeldLocks[] };

/** A content that this replica lacks, and a file that needs it or is promised to. */
export type Lack = { digest: Digest; path: string };
/** A page of missing contents. `next`: where the next page begins. */
export type LackPage = { lacking: Lack[]; next?: Key };
/** `needed`: by a committed or promised file. `here`: there is a file of it, whole or not. */
export type ContentStatus = { needed: boolean; here: boolean };

const PAGE = 1000;

export class NodeContents {
  readonly #contents: Contents;
  readonly #storage: Pick<Storage, "scan" | "owes">;
  readonly #core: Promises;
  /** Contents that may not be needed any more. */
  readonly #doubtful: Set<Digest>;
  #isDue = false;
  #keepsAll: boolean;

  /** To be made after the replay. Removes at once what was taken over and is not needed, unless it `keepsAll`. */
  constructor(contents: Contents, storage: Pick<Storage, "scan" | "owes">, core: Promises, keepsAll = false) {
    this.#keepsAll = keepsAll;
    this.#contents = contents;
    this.#storage = storage;
    this.#core = core;
    this.#doubtful = new Set(contents.all());
    this.#sweep();
  }

  /** Keeps what is not needed too, while the files of an earlier moment are being copied. */
  keepAll(keepsAll: boolean): void {
    this.#keepsAll = keepsAll;
    this.#sweep();
  }

  /** Takes a content over if it is staged or here. The vote that asks rests on it, or is a no for another reason. */
  holds(digest: Digest): boolean {
    if (!this.#contents.take(digest)) return false;
    this.#doubt(digest);
    return true;
  }

  /** To be called before a turn is committed. A replica that decides alone promises nothing before (ONE1). */
  before({ records, writes }: Pick<Output, "records" | "writes">): void {
    if (writes.length > 0 || records.some(({ record }) => record.kind === "prepared")) this.#contents.flush();
  }

  /** To be called after a turn has taken effect, and after a commit between two turns. */
  after({ records, writes }: Pick<Output, "records" | "writes">): void {
    for (const { key } of writes) {
      const mark = markIn(key);
      if (mark) this.#doubt(mark.digest);
    }
    if (this.#isDue || records.some(({ record }) => letsGo(record))) this.#sweep();
  }

  /** Contents that files need and this replica does not have, page by page. */
  lacking(start: Key | undefined = undefined): LackPage {
    const marks = this.#storage.scan({ ...CONTENTS, ...(start !== undefined && { start }) }, PAGE);
    const lacking = new Map<Digest, string>();
    for (const key of [...marks.map(({ key }) => key), ...(start === undefined ? this.#promises() : [])]) {
      const mark = markIn(key);
      if (mark && !this.#contents.isThere(mark.digest)) lacking.set(mark.digest, mark.path);
    }
    const last = marks.length === PAGE ? marks.at(-1) : undefined;
    return {
      lacking: [...lacking].map(([digest, path]) => ({ digest, path })),
      ...(last && { next: afterKey(last.key) }),
    };
  }

  /** Replaces a lost or damaged content by what was staged, if it is still needed. On disk when it returns. */
  mend(digest: Digest): boolean {
    if (!this.#isNeeded(digest) || !this.#contents.mend(digest)) return false;
    this.#contents.flush();
    this.#doubt(digest);
    return true;
  }

  status(digest: Digest): ContentStatus {
    return { needed: this.#isNeeded(digest), here: this.#contents.isThere(digest) };
  }

  #doubt(digest: Digest): void {
    this.#doubtful.add(digest);
    this.#isDue = true;
  }

  /**
   * FILE3. Removes contents that neither a committed nor a promised file needs. What a crash could take back may need
   * them again, so that has to be durable first.
   */
  #sweep(): void {
    this.#isDue = true;
    if (this.#keepsAll || this.#storage.owes) return;
    this.#isDue = false;
    if (this.#doubtful.size === 0) return;
    const promised = this.#promised();
    for (const digest of this.#doubtful) {
      if (promised.has(digest)) continue;
      this.#doubtful.delete(digest);
      if (!this.#isMarked(digest)) this.#contents.remove(digest);
    }
  }

  #isNeeded(digest: Digest): boolean {
    return this.#isMarked(digest) || this.#promised().has(digest);
  }

  #isMarked(digest: Digest): boolean {
    return this.#storage.scan(marksOf(digest), 1).length > 0;
  }

  #promised(): Set<Digest> {
    return new Set(this.#promises().map((key) => markIn(key)?.digest ?? ""));
  }

  /** Marks that undecided transactions write. */
  #promises(): Key[] {
    return this.#core.locks().flatMap(({ writes }) => writes.filter((key) => markIn(key) !== undefined));
  }
}
