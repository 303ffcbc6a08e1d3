/**
 * Reads the tables from the pages of the data file, without the library. A worker thread can be terminated at any moment, and
 * the library aborts the whole process if that happens inside its native code.
 *
 * LMDB does not know of this reader, and keeps no pages for it. But LMDB never overwrites a page of its latest commit. So a page
 * is valid if no later commit exists after the page was read.
 */

import type { Key, KeyRange, Stored } from "../../actors/transaction.js";
import { type Progress, readMark } from "../guard.js";
import { hasCommitAfter, type Meta, newestMeta } from "./free-pages.js";
import { DataFile, type TablePages, tablesAt } from "./table-pages.js";
import { notRenewed, type TableReader } from "./table-reader.js";

/** The store has committed since the reader was renewed. The read can be repeated after `renew`. */
export class SnapshotOvertaken extends Error {}

type Snapshot = { progress: Progress; data: TablePages; changes: TablePages };

export class PageReader implements TableReader {
  readonly #file: DataFile;
  #meta: Meta | undefined;
  #snapshot: Snapshot | undefined;

  constructor(folder: string) {
    this.#file = new DataFile(folder, () => {
      if (this.#isOvertaken) throw new SnapshotOvertaken();
    });
  }

  renew(): Progress | undefined {
    if (this.#snapshot && !this.#isOvertaken) return this.#snapshot.progress;
    this.#snapshot = undefined;
    const file = this.#file;
    const meta = newestMeta(file.descriptor);
    // A read can overlap the write of a meta page. A second read that agrees has seen the whole write.
    if (!meta || !newestMeta(file.descriptor)?.first.equals(meta.first)) return undefined;
    this.#meta = meta;
    const { progress, data, changes } = tablesAt(file, meta);
    if (!progress) throw new RangeError('the row "progress" is missing');
    // A meta page can be read before it is on disk. The owner writes the mark afterwards.
    if (progress.commits > (readMark(file.folder)?.commits ?? 0)) return undefined;
    this.#snapshot = { progress, data, changes };
    return progress;
  }

  changesFrom(start: number): Iterable<{ key: number; value: Uint8Array }> {
    return (this.#snapshot ?? notRenewed()).changes.rowsFrom(start);
  }

  get(key: Key): Stored | undefined {
    return (this.#snapshot ?? notRenewed()).data.get(key);
  }

  range(range: KeyRange, reverse: boolean): Iterable<{ key: Key; value: Stored }> {
    return (this.#snapshot ?? notRenewed()).data.range(range, reverse);
  }

  /** This reader holds nothing that the owner needs, and its cache stays valid until the next commit. */
  rest(): void {}

  close(): void {
    this.#file.close();
  }

  get #isOvertaken(): boolean {
    const { pageSize, commit } = this.#meta ?? notRenewed();
    return hasCommitAfter(this.#file.descriptor, pageSize, commit);
  }
}
