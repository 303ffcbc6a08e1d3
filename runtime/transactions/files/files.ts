/** Implements `files` by reads, commits and transfers of bytes. */

import type { JobSink } from "../../addons/jobs/job-draft.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import {
  type FileOperation,
  type FilePage,
  type FileReading,
  type FileSource,
  type FileStat,
  type Files,
  type FileTraffic,
  type ListFilesQuery,
  type ReadFileOptions,
  type StagedContent,
  type StageFileOptions,
  WRITE_FILE_RULES,
  type WriteFileOptions,
} from "../../api/files.js";
import type { Result, TransactOptions } from "../../api/operations.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../api/reads.js";
import { readUnlessAborted } from "../../async/abort-signals.js";
import { handled } from "../../async/handled-promises.js";
import { describedBy } from "../../encoding/file-contents.js";
import { type Sent, send, stage, uploadLost } from "../../encoding/file-sources.js";
import { Source } from "../../encoding/source.js";
import { copyOfArgument } from "../../support/copied-arguments.js";
import { noFile } from "../../validation/file-paths.js";
import { requireOptions, requireRecord } from "../../validation/options.js";
import {
  asArgument,
  checkOperations,
  checkTransaction,
  OPTION_FIELDS,
  requireFields,
} from "../../validation/transactions.js";
import { enclosingAttempt } from "../outer-calls.js";
import { pageOfOneSnapshot } from "../scans.js";
import type { Origin } from "../writes/write.js";
import type { Writer } from "../writes/writer.js";
import { filesIn, rowKey, scanFor, statIn } from "./listing.js";
import { readingOf } from "./reading.js";

/** The calls of a cluster that its files are made of. */
export type FileGround = {
  readonly traffic: FileTraffic;
  readonly jobs: JobSink;
  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot>;
};

const PAGE = 1000;

export class ClusterFiles implements Files<"return"> {
  readonly #ground: FileGround;
  readonly #writer: Writer;
  readonly #origin: Origin | undefined;

  constructor(ground: FileGround, writer: Writer, origin?: Origin) {
    this.#ground = ground;
    this.#writer = writer;
    this.#origin = origin;
  }

  async write(
    path: string,
    source: FileSource | StagedContent,
    options: WriteFileOptions & TransactOptions = {},
  ): Promise<Result> {
    const taken = isStaged(source) ? copyOfArgument(source) : Source.of(source);
    let sending: Promise<Sent> | undefined;
    let sent: Sent | undefined;
    try {
      const { path: checked, key } = rowKey(path);
      const { digest, size, onProgress, type, modifiedAt, mode, ...how } = options ?? {};
      requireRecord("files.write", options);
      requireFields(how, [...Object.keys(WRITE_FILE_RULES), ...OPTION_FIELDS], "the options");
      const operation = { op: "writeFile", path: checked, ...describedBy({ type, modifiedAt, mode }) } as const;
      if (isStaged(taken)) return await this.#writer.write(checkTransaction([{ ...operation, content: taken }], how));
      // A mistake in the options must not use up a stream.
      if (!taken.isInMemory) checkOperations([{ ...operation, content: "" }]);
      const upload = async (): Promise<FileOperation> => {
        sending = send(this.#ground.traffic, taken, { digest, size, onProgress });
        sent = await sending;
        return { ...operation, content: sent };
      };
      return await this.#writer.writeLater(key, upload, how);
    } catch (error) {
      throw sent && asAyesError(error).code === "no-content" ? uploadLost(error) : asArgument(error);
    } finally {
      if (!isStaged(taken)) taken.stop();
      if (sent) await this.#letGo(sent);
      else this.#letGoLater(sending);
    }
  }

  async read(path: string, given: ReadFileOptions = {}): Promise<FileReading> {
    requireRecord("files.read", given);
    const { range, ...options } = given ?? {};
    // The commit checks the version that `stat` has seen.
    const attempt = enclosingAttempt(this.#ground, options);
    if (attempt) await this.stat(path, options);
    const traffic = (attempt && (await attempt.outerTraffic)) ?? this.#ground.traffic;
    return readingOf(traffic, await traffic.openFile(rowKey(path).path, options), range);
  }

  async stat(path: string, options?: ReadOptions): Promise<FileStat> {
    const { path: checked, key } = rowKey(path);
    const { entries } = await this.#ground.snapshot({ keys: [key] }, options);
    return statIn(checked, entries[0] ?? { value: undefined, version: undefined });
  }

  async list(query: ListFilesQuery = {}, options?: ReadOptions): Promise<FilePage> {
    return filesIn(query, await pageOfOneSnapshot(scanFor(query), (asked) => this.#ground.snapshot(asked, options)));
  }

  async *listAll(query: ListFilesQuery = {}, options?: ReadOptions): AsyncIterable<FileStat> {
    for (let rest: ListFilesQuery | undefined = { limit: PAGE, ...query }; rest;) {
      const page: FilePage = await this.list(rest, options);
      yield* page.files;
      rest = page.next;
    }
  }

  async delete(path: string, options: TransactOptions = {}): Promise<Result> {
    const { path: checked } = rowKey(path);
    return this.#existing(checked, [{ op: "deleteFile", path: checked }], options);
  }

  async copy(source: string, target: string, options: TransactOptions = {}): Promise<Result> {
    const { path } = rowKey(source);
    return this.#existing(path, [{ op: "copyFile", path: rowKey(target).path, source: path }], options);
  }

  async rename(source: string, target: string, options: TransactOptions = {}): Promise<Result> {
    const { path } = rowKey(source);
    const moved: FileOperation = { op: "copyFile", path: rowKey(target).path, source: path };
    return this.#existing(path, [moved, { op: "deleteFile", path }], options);
  }

  async stage(source: FileSource, options: StageFileOptions = {}): Promise<StagedContent> {
    const taken = Source.of(source);
    let staging: Promise<StagedContent> | undefined;
    try {
      requireOptions("files.stage", options, { ...WRITE_FILE_RULES, inline: "checked", signal: "checked" });
      return await readUnlessAborted(options ?? {}, (how = {}) => {
        staging = stage(this.#ground.traffic, taken, how);
        return staging;
      });
    } catch (error) {
      this.#letGoLater(staging);
      throw error;
    } finally {
      taken.stop();
    }
  }

  async release(content: StagedContent): Promise<void> {
    if (content == null) throw new AyesError("invalid", `files.release() takes the result of stage(), not ${content}`);
    await this.#ground.traffic.dropUpload(content.staged);
  }

  /** Runs an operation that needs this file to exist. Rejects with `not-found` when it does not. */
  async #existing(path: string, operations: FileOperation[], options: TransactOptions): Promise<Result> {
    const write = checkTransaction(operations, options ?? undefined);
    write.checks.push({ key: rowKey(path).key, is: "exists" });
    const result = await this.#writer.write({ ...write, ownChecks: 1, ...this.#origin });
    const isAbsent = result.outcome === "aborted" && result.why.code === "check-failed" && result.why.file === path;
    // Without checks of the caller, only our own check can have failed. A later write may already have created the file.
    if (isAbsent && (!options.checks?.length || (await this.#isAbsent(path)))) throw noFile(path);
    return result;
  }

  async #isAbsent(path: string): Promise<boolean> {
    return this.stat(path).then(
      () => false,
      (error: unknown) => error instanceof AyesError && error.code === "not-found",
    );
  }

  /** Drops staged contents that no transaction has taken. */
  async #letGo(sent: Sent): Promise<void> {
    if (isStaged(sent)) await this.#ground.traffic.dropUpload(sent.staged).catch(() => undefined);
  }

  /** A cancelled call does not wait for its upload, which may be stalled. */
  #letGoLater(sending: Promise<Sent> | undefined): void {
    if (sending) handled(sending.then((sent) => this.#letGo(sent)));
  }
}

export function isStaged(source: unknown): source is StagedContent {
  return typeof (Object(source) as Partial<StagedContent>).staged === "string";
}
