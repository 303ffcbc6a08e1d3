/** Files in a transaction function: their rows are read and written like keys; bytes are staged as the function runs. */

import { AyesError } from "../../api/errors.js";
import {
  type ByteRange,
  type FileOperation,
  type FilePage,
  type FileReading,
  type FileSource,
  type FileStat,
  type ListFilesQuery,
  type StagedContent,
  type TransactionFiles,
  WRITE_FILE_RULES,
  type WriteFileOptions,
} from "../../api/files.js";
import type { ReadResult, ScanPage, ScanQuery } from "../../api/reads.js";
import { facadeOf, handled } from "../../async/handled-promises.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import { describedBy, sha256 } from "../../encoding/file-contents.js";
import { copyOfArgument } from "../../support/copied-arguments.js";
import { noFile } from "../../validation/file-paths.js";
import { requireOptions } from "../../validation/options.js";
import type { PendingCalls } from "../pending-calls.js";
import { isStaged } from "./files.js";
import { filesIn, rowKey, scanFor, statIn } from "./listing.js";
import { downloadFailed, readingOf } from "./reading.js";
import type { Stagings } from "./stagings.js";

/** The parts of an attempt that its files need. */
export type Rows = {
  row(key: string): Promise<ReadResult>;
  page(query: ScanQuery): Promise<ScanPage>;
  write(operation: FileOperation): void;
  /** The operation that the attempt has for a file, if any. */
  written(path: string): FileOperation | undefined;
  /** Removes the operation that the attempt has for a file. */
  forget(path: string): void;
  /** Fails the attempt because a file has changed. */
  spoil(path: string): void;
  calls: PendingCalls;
};

export class AttemptFiles implements TransactionFiles {
  readonly #rows: Rows;
  readonly #stagings: Stagings;
  /** Changes to one path apply in the order of their calls, also if an earlier upload takes longer. */
  readonly #changes = new KeyedQueue();

  constructor(rows: Rows, stagings: Stagings) {
    this.#rows = rows;
    this.#stagings = stagings;
  }

  write(path: string, source: FileSource | StagedContent, options: WriteFileOptions = {}): Promise<void> {
    return this.#rows.calls.write("t.files.write", this.#write(path, source, options));
  }

  async #write(path: string, source: FileSource | StagedContent, options: WriteFileOptions = {}): Promise<void> {
    const isDeclared = (options?.size ?? options?.digest) !== undefined;
    const taken = isStaged(source) ? copyOfArgument(source) : this.#stagings.sources.take(source, { path, isDeclared });
    requireOptions("t.files.write", options, WRITE_FILE_RULES);
    const { path: checked } = rowKey(path);
    const description = describedBy(options ?? {});
    const sending = isStaged(taken) ? taken : handled(this.#stagings.send(taken, { ...options }));
    await this.#changes.run([checked], async () => {
      this.#rows.write({ op: "writeFile", path: checked, content: await sending, ...description });
    });
  }

  async read(path: string, options: { range?: ByteRange } = {}): Promise<FileReading> {
    requireOptions("t.files.read", options, { range: "checked" });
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
    const traffic = facadeOf(await this.#stagings.traffic(), {}, this.#rows.calls.track);
    const file = await traffic
      .openFile(checked)
      .catch(ifGone)
      .catch((error: unknown) => downloadFailed(checked, error));
    if (file?.version === version) return readingOf(traffic, file, options?.range);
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
    return this.#rows.calls.write("t.files.delete", this.#delete(path));
  }

  async #delete(path: string): Promise<void> {
    const { path: checked } = rowKey(path);
    await this.#changes.run([checked], async () => {
      await this.stat(checked);
      this.#rows.write({ op: "deleteFile", path: checked });
    });
  }

  copy(source: string, target: string): Promise<void> {
    return this.#rows.calls.write("t.files.copy", this.#transfer(source, target, "copy"));
  }

  rename(source: string, target: string): Promise<void> {
    return this.#rows.calls.write("t.files.rename", this.#transfer(source, target, "rename"));
  }

  async #transfer(source: string, target: string, kind: "copy" | "rename"): Promise<void> {
    const [from, to] = [rowKey(source).path, rowKey(target).path];
    await this.#changes.run([from, to], async () => {
      await this.stat(from);
      if (from === to) return;
      const operation = this.#rows.written(from) ?? { op: "copyFile", source: from };
      // A copy reads the committed file, so a file that comes back to its own path is unchanged.
      if (operation.op === "copyFile" && operation.source === to) this.#rows.forget(to);
      else this.#rows.write({ ...operation, path: to });
      if (kind === "rename") this.#rows.write({ op: "deleteFile", path: from });
    });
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
  return {
    path,
    size,
    digest,
    version: "",
    ...describedBy(description),
    modifiedAt: Math.round(description.modifiedAt ?? 0),
  };
}
