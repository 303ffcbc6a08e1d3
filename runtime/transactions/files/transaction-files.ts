/** Files in a transaction function: their rows are read and written like keys; bytes are staged as the function runs. */

import { AyesError } from "../../api/errors.js";
import {
  type ByteRange,
  type FileOperation,
  type FilePage,
  type FileReading,
  type FileSource,
  type FileStat,
  type FileTraffic,
  type ListFilesQuery,
  type StagedContent,
  type TransactionFiles,
  WRITE_FILE_RULES,
  type WriteFileOptions,
} from "../../api/files.js";
import type { ReadResult, ScanPage, ScanQuery } from "../../api/reads.js";
import { describedBy, sha256 } from "../../encoding/file-contents.js";
import { type Sent, send } from "../../encoding/file-sources.js";
import { noFile } from "../../validation/file-paths.js";
import { warnOfOptions } from "../../validation/options.js";
import type { During } from "../collections.js";
import { isStaged } from "./files.js";
import { filesIn, rowKey, scanFor, statIn } from "./listing.js";
import { readingOf } from "./reading.js";

/** The parts of an attempt that its files need. */
export type Rows = {
  row(key: string): Promise<ReadResult>;
  page(query: ScanQuery): Promise<ScanPage>;
  write(operation: FileOperation): void;
  /** The operation that the attempt has for a file, if any. */
  written(path: string): FileOperation | undefined;
  /** Fails the attempt because a file has changed. */
  spoil(path: string): void;
  /** Notes a call that writes in the end. */
  during: During;
};

/** Contents staged by all attempts of one function: a source that can be read only once is staged once. */
export class Stagings {
  readonly #traffic: () => Promise<FileTraffic>;
  readonly #sent = new Map<FileSource, Promise<Sent>>();
  readonly #staged: StagedContent[] = [];
  #isOver = false;

  constructor(traffic: () => Promise<FileTraffic>) {
    this.#traffic = traffic;
  }

  send(source: FileSource, options: WriteFileOptions): Promise<Sent> {
    const known = this.#sent.get(source);
    if (known) return known;
    const sent = this.#traffic().then((traffic) => this.#send(traffic, source, options));
    this.#sent.set(source, sent);
    return sent;
  }

  async #send(traffic: FileTraffic, source: FileSource, options: WriteFileOptions): Promise<Sent> {
    const upload: FileTraffic["upload"] = async (id, bytes) => {
      if (this.#isOver)
        throw new AyesError("invalid", "the transaction function ended before the upload of a file had finished");
      await traffic.upload(id, bytes);
    };
    const sent = await send({ ...traffic, upload }, source, options);
    if (isStaged(sent)) this.#staged.push(sent);
    if (this.#isOver) await this.release();
    return sent;
  }

  /** The uploads and downloads to use. */
  traffic(): Promise<FileTraffic> {
    return this.#traffic();
  }

  /**
   * Releases what no transaction has taken, when the function has ended for good. A source may never end by itself, so
   * its next piece ends it.
   */
  release(): Promise<void> | undefined {
    this.#isOver = true;
    return this.#staged.length > 0 ? this.#drop(this.#staged.splice(0)) : undefined;
  }

  async #drop(staged: readonly StagedContent[]): Promise<void> {
    const traffic = await this.#traffic();
    await Promise.all(staged.map(({ staged: id }) => traffic.dropUpload(id).catch(() => undefined)));
  }
}

export class AttemptFiles implements TransactionFiles {
  readonly #rows: Rows;
  readonly #stagings: Stagings;

  constructor(rows: Rows, stagings: Stagings) {
    this.#rows = rows;
    this.#stagings = stagings;
  }

  write(path: string, source: FileSource | StagedContent, options: WriteFileOptions = {}): Promise<void> {
    return this.#rows.during("t.files.write", this.#write(path, source, options));
  }

  async #write(path: string, source: FileSource | StagedContent, options: WriteFileOptions = {}): Promise<void> {
    warnOfOptions("t.files.write", options, WRITE_FILE_RULES);
    const { path: checked } = rowKey(path);
    const content = isStaged(source) ? source : await this.#stagings.send(source, options);
    this.#rows.write({ op: "writeFile", path: checked, content, ...describedBy(options) });
  }

  async read(path: string, options: { range?: ByteRange } = {}): Promise<FileReading> {
    warnOfOptions("t.files.read", options, { range: "checked" });
    const { path: checked, key } = rowKey(path);
    if (this.#rows.written(checked)) {
      throw new AyesError(
        "invalid",
        "a file that this transaction has written cannot be read until the transaction has committed",
        {
          file: checked,
        },
      );
    }
    const { version } = statIn(checked, await this.#rows.row(key));
    const traffic = await this.#stagings.traffic();
    const file = await traffic.openFile(checked).catch(ifGone);
    if (file?.version === version) return readingOf(traffic, file, options.range);
    if (file) await traffic.closeFile(file.id);
    this.#rows.spoil(checked);
    throw new AyesError("check-failed", "the file has changed since it was read", { file: checked });
  }

  async stat(path: string): Promise<FileStat> {
    const { path: checked, key } = rowKey(path);
    const written = this.#rows.written(checked);
    if (!written) return statIn(checked, await this.#rows.row(key));
    if (written.op === "deleteFile") throw noFile(checked);
    if (written.op === "copyFile") return { ...(await this.#committed(written.source)), path: checked, version: "" };
    return statOfWritten(written);
  }

  async exists(path: string): Promise<boolean> {
    const { path: checked, key } = rowKey(path);
    const written = this.#rows.written(checked);
    return written ? written.op !== "deleteFile" : (await this.#rows.row(key)).value !== undefined;
  }

  /** Lists committed files, without the writes of this transaction. */
  async list(query: ListFilesQuery = {}): Promise<FilePage> {
    return filesIn(query, await this.#rows.page(scanFor(query)));
  }

  delete(path: string): Promise<void> {
    return this.#rows.during("t.files.delete", this.#delete(path));
  }

  async #delete(path: string): Promise<void> {
    const { path: checked } = rowKey(path);
    await this.stat(checked);
    this.#rows.write({ op: "deleteFile", path: checked });
  }

  copy(source: string, target: string): Promise<void> {
    return this.#rows.during("t.files.copy", this.#copy(source, target));
  }

  async #copy(source: string, target: string): Promise<void> {
    const { path } = rowKey(source);
    const to = rowKey(target).path;
    await this.stat(path);
    const written = this.#rows.written(path);
    if (!written) this.#rows.write({ op: "copyFile", path: to, source: path });
    else if (written.op !== "deleteFile") this.#rows.write({ ...written, path: to });
  }

  rename(source: string, target: string): Promise<void> {
    return this.#rows.during("t.files.rename", this.#rename(source, target));
  }

  async #rename(source: string, target: string): Promise<void> {
    await this.#copy(source, target);
    this.#rows.write({ op: "deleteFile", path: rowKey(source).path });
  }

  async #committed(path: string): Promise<FileStat> {
    return statIn(path, await this.#rows.row(rowKey(path).key));
  }
}

/** Undefined for a file that is gone. */
function ifGone(error: unknown): undefined {
  if (!(error instanceof AyesError) || error.code !== "not-found") throw error;
}

function statOfWritten({ path, content, ...description }: Extract<FileOperation, { op: "writeFile" }>): FileStat {
  const bytes = typeof content === "string" ? Buffer.from(content) : content;
  const known = isStaged(bytes) ? bytes : { size: bytes.length, digest: sha256(bytes).toString("hex") };
  const { size, digest } = known;
  return { path, size, digest, version: "", modifiedAt: 0, ...describedBy(description) };
}
