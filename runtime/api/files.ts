/** Files: types and calls. */

import type { Aborts, WriteResult } from "./aborts.js";
import type { Bytes, TransactOptions } from "./operations.js";
import type { OptionRules } from "./option-rules.js";
import type { ReadOptions } from "./reads.js";

/**
 * The content of a new file: bytes, a string (stored as UTF-8), or a stream of bytes such as a `Readable`. Bytes are copied at the
 * call, and each chunk of a stream is copied when it is read, so you can reuse your buffers.
 */
export type FileSource = Uint8Array | string | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** The metadata of a file. */
export type FileStat = {
  /** The relative path, in Unicode NFC, with `/` as the separator. */
  path: string;
  /** The size in bytes. */
  size: number;
  /** The SHA-256 of the content, in hexadecimal. */
  digest: string;
  /** The id of the transaction that last wrote the file. */
  version: string;
  /** The modification time in milliseconds since 1970: the time of the write, unless the writer set `modifiedAt`. */
  modifiedAt: number;
  /** The content type, if the writer set one. */
  type?: string;
  /** The permission bits, such as `0o755`, if the writer set them. */
  mode?: number;
};

/** Options for writing a file. */
export type WriteFileOptions = {
  /** The content type, such as `application/pdf`. Default: none. */
  type?: string;
  /** The modification time, in milliseconds since 1970. Default: the time of the transaction. */
  modifiedAt?: number;
  /**
   * The permission bits for copies on a local disk: 0 to `0o777`. They do not control access in the cluster. Default:
   * none.
   */
  mode?: number;
  /** The expected SHA-256 of the content, in hexadecimal. If it does not match, nothing is written. */
  digest?: string;
  /**
   * The expected size in bytes. If it does not match, nothing is written. It also lets the upload fail early on a full
   * disk.
   */
  size?: number;
  /** Called during the upload with the number of bytes uploaded so far. */
  onProgress?(bytes: number): void;
};

export const WRITE_FILE_RULES: OptionRules<WriteFileOptions> = {
  type: "checked",
  modifiedAt: "checked",
  mode: "checked",
  digest: "checked",
  size: "checked",
  onProgress: "function",
};

/** The attributes that are stored with a file. */
export type FileDescription = Pick<WriteFileOptions, "type" | "modifiedAt" | "mode">;

/**
 * Content that `files.stage()` has uploaded. It is kept until a transaction uses it or it is released,
 * for ten minutes at most.
 */
export type StagedContent = { staged: string; size: number; digest: string };

/**
 * A write to a file in `transact()`. Each path may appear in only one operation.
 * - `writeFile` takes up to 64 KiB directly, as a string or bytes. For more, pass the result of `files.stage()`.
 * - `copyFile` copies `source` as it is at commit time, and aborts with `not-found` if it does not exist.
 * - `deleteFile` deletes a file, if it exists.
 */
export type FileOperation =
  | ({ op: "writeFile"; path: string; content: Uint8Array | string | StagedContent } & FileDescription)
  | { op: "copyFile"; path: string; source: string }
  | { op: "deleteFile"; path: string };

/** A precondition on a file. The version of a file is the id of the transaction that last wrote it. */
export type FileCheck = { path: string; is: "exists" | "absent" } | { path: string; is: "version"; version: string };

/** The bytes from offset `start` (inclusive, default 0) to `end` (exclusive, default the end of the file). */
export type ByteRange = { start?: number; end?: number };

/** Options of `files.read()`. `range` selects a part of the file. */
export type ReadFileOptions = Omit<ReadOptions, "signal"> & { range?: ByteRange };

/**
 * A file that is open for reading, as it was when it was opened. Consume it once: iterate over it, or call `bytes()` or
 * `text()`. Every chunk is verified against its checksum, and reading rejects with `corrupt-data` if no replica has an
 * intact copy.
 */
export interface FileReading extends FileStat, AsyncIterable<Bytes> {
  /** The byte range that is being read. */
  readonly range: { start: number; end: number };
  /** The replica that serves the file. */
  readonly replica: string;
  /** Reads the whole content into memory. */
  bytes(): Promise<Bytes>;
  /** Reads the whole content as UTF-8 text. */
  text(): Promise<string>;
  /** Closes the file without reading it to the end. */
  close(): Promise<void>;
}

/** Selects the files to list. */
export type ListFilesQuery = {
  /** Lists only files whose path starts with this string. Default: all files. */
  prefix?: string;
  /** A cursor: lists only files whose path sorts after this one. */
  after?: string;
  /** The maximum number of files in a page: 1 to 10,000. Default: 100. */
  limit?: number;
};

/** One page of a file listing. */
export type FilePage = {
  /** The files, ordered by path. */
  files: FileStat[];
  /** The query for the next page. Absent on the last page. */
  next?: ListFilesQuery;
};

/** The files inside a transaction function. Changes to them commit atomically with the keys. */
export interface TransactionFiles {
  /**
   * Uploads the content now, and writes the file when the transaction commits. Await the call. A stream is consumed
   * only once, even if the transaction function is retried.
   */
  write(path: string, source: FileSource | StagedContent, options?: WriteFileOptions): Promise<void>;
  /**
   * Opens a file for reading. Rejects with `not-found`, or with `invalid` for a file that this transaction has written.
   */
  read(path: string, options?: { range?: ByteRange }): Promise<FileReading>;
  /** Returns the metadata of a file. Rejects with `not-found` if it does not exist. */
  stat(path: string): Promise<FileStat>;
  /** Returns whether a file exists. */
  exists(path: string): Promise<boolean>;
  /** Lists one page of files, ordered by path. */
  list(query?: ListFilesQuery): Promise<FilePage>;
  /** Deletes a file when the transaction commits. Rejects with `not-found` if it does not exist. */
  delete(path: string): Promise<void>;
  /** Copies a file, and replaces the target if it exists. Rejects with `not-found` if the source does not exist. */
  copy(source: string, target: string): Promise<void>;
  /** Renames a file, and replaces the target if it exists. Rejects with `not-found` if the source does not exist. */
  rename(source: string, target: string): Promise<void>;
}

/**
 * Files, each of at most 16 GiB in a cluster, 1 GiB in a SQL database, or 4 MiB in etcd.
 * A path is relative, has 1 to 1,024 bytes, and contains no `.` or `..`
 * segment, empty segment or NUL. Bad input rejects with `invalid` or `too-large`, and nothing is written.
 */
export interface Files<Mode extends Aborts = "throw"> {
  /** Creates or replaces a file atomically. Among the unconditional writes of one process, the last call wins. */
  write(
    path: string,
    source: FileSource | StagedContent,
    options?: WriteFileOptions & TransactOptions,
  ): Promise<WriteResult<Mode>>;
  /** Opens a file for reading. Rejects with `not-found` if it does not exist. */
  read(path: string, options?: ReadFileOptions): Promise<FileReading>;
  /** Returns the metadata of a file. Rejects with `not-found` if it does not exist. */
  stat(path: string, options?: ReadOptions): Promise<FileStat>;
  /** Lists one page of files, ordered by path. */
  list(query?: ListFilesQuery, options?: ReadOptions): Promise<FilePage>;
  /** Iterates over all matching files, page by page. */
  listAll(query?: ListFilesQuery, options?: ReadOptions): AsyncIterable<FileStat>;
  /** Deletes a file. Rejects with `not-found` if it does not exist. */
  delete(path: string, options?: TransactOptions): Promise<WriteResult<Mode>>;
  /**
   * Copies a file without transferring its content, and replaces the target if it exists. Rejects with `not-found` if
   * the source does not exist.
   */
  copy(source: string, target: string, options?: TransactOptions): Promise<WriteResult<Mode>>;
  /**
   * Renames a file atomically, and replaces the target if it exists. Rejects with `not-found` if the source does not
   * exist.
   */
  rename(source: string, target: string, options?: TransactOptions): Promise<WriteResult<Mode>>;
  /** Uploads content for use in a later transaction. Call `release()` if no transaction uses it. */
  stage(source: FileSource, options?: StageFileOptions): Promise<StagedContent>;
  /** Discards staged content. */
  release(content: StagedContent): Promise<void>;
}

/** Options of `files.stage()`. When `signal` is aborted, the call rejects with `cancelled`. */
export type StageFileOptions = WriteFileOptions & Pick<UploadOptions, "inline"> & Pick<ReadOptions, "signal">;

/** Options for starting an upload. */
export type UploadOptions = {
  /** The size in bytes, if it is known. */
  size?: number;
  /**
   * Whether content of up to 64 KiB is stored inline with the file's metadata. Default: true. Inline content counts
   * towards the transaction limit of 16 MiB, so set this to false to write many small files in one transaction.
   */
  inline?: boolean;
};

/** Low-level chunked uploads and downloads. Applications normally use `files`. */
export interface FileTraffic {
  /** Starts an upload, and returns its id. Rejects with `disk-full` if there is not enough space. */
  beginUpload(options?: UploadOptions): Promise<string>;
  /** Appends a chunk of at most 8 MiB. Send the chunks of one upload one after the other. */
  upload(id: string, bytes: Uint8Array): Promise<void>;
  /** Finishes an upload, and resolves when every replica has the content on disk. */
  endUpload(id: string, options?: { digest?: string }): Promise<StagedContent>;
  /** Cancels an upload, or discards its staged content. */
  dropUpload(id: string): Promise<void>;
  /** Opens a file for reading. Close it with `closeFile()`. It is closed automatically after a minute without use. */
  openFile(path: string, options?: ReadOptions): Promise<OpenFile>;
  /** Reads at most 1 MiB from a byte offset. Returns no bytes at the end of the file. */
  readFile(id: string, position: number): Promise<Uint8Array>;
  /** Closes a file that `openFile()` has opened. */
  closeFile(id: string): Promise<void>;
}

/** A file that `openFile()` has opened. Pass `id` to `readFile()` and `closeFile()`. */
export type OpenFile = FileStat & { id: string; replica: string };
