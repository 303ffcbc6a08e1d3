/** Collects what one attempt of a function has read in an attached folder, and what it will write there. */

import { AyesError, type Why } from "../../api/errors.js";
import type { FileSource } from "../../api/files.js";
import type { FolderFileStat, TransactionFolder } from "../../api/folders.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import { Source } from "../../encoding/source.js";
import { ownBuffer } from "../../encoding/values.js";
import type { OnRollback } from "../../participants/sql-branch/undo-log.js";
import { checkPathPrefix, noFile } from "../../validation/file-paths.js";
import type { AttachedFolder } from "./attached-folder.js";
import type { Revision } from "./commit-order.js";
import { type Layout, onDisk } from "./layout.js";
import { listFiles } from "./listing.js";
import { checkFolderPath, isFolder, look, type Seen } from "./plain-file.js";
import { Spellings } from "./spellings.js";
import type { FolderStagings, Staged } from "./staging.js";

export class FolderDraft implements TransactionFolder {
  readonly folder: AttachedFolder;
  readonly #stagings: FolderStagings;
  readonly #spellings: Spellings;
  readonly #onRollback: OnRollback | undefined;
  /** Changes to one path apply in the order of their calls. */
  readonly #changes = new KeyedQueue();
  /** The digest of each file when it was first looked at. `null`: there was none. */
  readonly seen = new Map<string, string | null>();
  /** The new file at each path. `null`: it is deleted. */
  readonly writes = new Map<string, Staged | null>();
  /** Each path as it is spelled on the disk. */
  readonly places = new Map<string, string>();
  /** The paths that were listed, by prefix. */
  readonly listed = new Map<string, readonly string[]>();
  /** The transaction that this one takes back. */
  undoes: string | undefined;
  /** The version of the folder's row at the first look, or after a rebase; `null` when it has none. */
  version: string | null | undefined;
  /** The state of the folder at the first look. */
  revision: Revision | undefined;
  /** Why it cannot commit, also if the function catches the error. */
  flaw: Why | undefined;
  #isOver = false;

  constructor(folder: AttachedFolder, stagings: FolderStagings, onRollback?: OnRollback) {
    this.#onRollback = onRollback;
    this.folder = folder;
    this.#stagings = stagings;
    this.#spellings = new Spellings(folder.layout.dir);
  }

  placeOf(path: string): string {
    return this.places.get(path) ?? path;
  }

  async read(path: string): Promise<Buffer> {
    const pieces: Uint8Array[] = [];
    await this.#require(path, (bytes) => pieces.push(bytes));
    return ownBuffer(Buffer.concat(pieces));
  }

  async stat(path: string): Promise<FolderFileStat> {
    const { checked, seen } = await this.#require(path);
    return { path: checked, ...seen };
  }

  async exists(path: string): Promise<boolean> {
    const checked = checkFolderPath(path);
    const written = this.writes.get(checked);
    if (written !== undefined) return written !== null;
    return (await this.#look(checked)) !== undefined;
  }

  async list(prefix?: string): Promise<string[]> {
    const checked = checkPathPrefix(prefix);
    const { dir } = await this.#layout();
    const paths = await listFiles(dir, checked).catch(onDisk);
    this.listed.set(checked, paths);
    return [...paths];
  }

  async write(path: string, source: FileSource): Promise<void> {
    const taken = Source.of(source);
    const checked = checkFolderPath(path);
    await this.#changes.run([checked], async () => {
      await this.#lookBeforeWrite(checked);
      const staged = await this.#stagings.take(await this.#layout(), checked, taken);
      this.#set(checked, staged);
    });
  }

  async delete(path: string): Promise<void> {
    const checked = checkFolderPath(path);
    await this.#changes.run([checked], async () => {
      if (!(await this.exists(checked))) throw noFile(checked);
      this.#set(checked, null);
    });
  }

  #set(path: string, file: Staged | null): void {
    this.#requireOpen();
    const before = this.writes.get(path);
    this.writes.set(path, file);
    this.#onRollback?.(() => (before === undefined ? this.writes.delete(path) : this.writes.set(path, before)));
  }

  end(): void {
    this.#isOver = true;
  }

  async #require(path: string, take?: (bytes: Uint8Array) => void): Promise<{ checked: string; seen: Seen }> {
    const checked = checkFolderPath(path);
    if (this.writes.has(checked)) {
      const detail = `cannot read ${JSON.stringify(checked)}, because this transaction has changed it. Read the file after the commit`;
      throw new AyesError("invalid", detail, { file: checked });
    }
    const seen = await this.#look(checked, take);
    if (seen) return { checked, seen };
    throw noFile(checked);
  }

  /** Whether a folder that is there becomes empty is known only when the function has ended. */
  async #lookBeforeWrite(path: string): Promise<void> {
    const { dir } = await this.#layout();
    if (!(await isFolder(dir, await this.#locate(path)).catch(onDisk))) await this.#look(path);
    else if (!this.seen.has(path)) this.seen.set(path, null);
  }

  /** Notes the file at the first look: it must be the same at the commit. */
  async #look(path: string, take?: (bytes: Uint8Array) => void): Promise<Seen | undefined> {
    const { dir } = await this.#layout();
    const place = await this.#locate(path);
    const reading = this.#stagings.moving((count) => {
      return look(dir, place, (bytes) => {
        count(bytes.length);
        take?.(bytes);
      });
    });
    const found = await reading.catch(onDisk);
    if (!this.seen.has(path)) this.seen.set(path, found?.digest ?? null);
    return found;
  }

  async #locate(path: string): Promise<string> {
    const place = await this.#spellings.placeOf(path).catch(onDisk);
    this.places.set(path, place);
    return place;
  }

  async #layout(): Promise<Layout> {
    this.#requireOpen();
    const version = await this.folder.ready().catch((error: unknown) => this.#spoil(error));
    if (this.version === undefined) this.version = version;
    this.revision ??= this.folder.order.revision;
    return this.folder.layout;
  }

  #spoil(error: unknown): never {
    if (error instanceof AyesError) this.flaw ??= error.why;
    throw error;
  }

  #requireOpen(): void {
    if (this.#isOver)
      throw new AyesError(
        "invalid",
        "the folder cannot be used after the transaction function has returned or timed out. Await every call inside the transaction function",
      );
  }
}
