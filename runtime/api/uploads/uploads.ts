/** Files in S3 or in a folder that commit together with the rows that refer to them. */

import type { FileSource } from "../files.js";
import type { Signal } from "../signal.js";

/** Where the files are. `s3()` and `disk()` return it. */
export interface UploadStorage {
  /** What messages call the storage, as in `bucket "shop"`. */
  readonly label: string;
}

/** An `S3Client` of the package `@aws-sdk/client-s3`. The type compiles without that package. */
export type S3ClientLike = { send(command: never): Promise<unknown> };

export type S3Options = {
  bucket: string;
  /** Further parameters of `PutObject`, such as `{ ServerSideEncryption: "aws:kms" }`. Other requests get those that they need. */
  parameters?: Readonly<Record<string, unknown>> | undefined;
};

/** Makes the key of a new file from a new random id. The key must contain that id. */
export type KeyOf = (id: string) => string;

/** `expiresMs` is how long the file waits for `keep`. It is at least 1,000, and a day by default. */
export type ReserveOptions = { expiresMs?: number | undefined };
/** `type` is the content type, which `disk` does not store. */
export type WriteUploadOptions = ReserveOptions & { type?: string | undefined; signal?: Signal | undefined };
/** `transaction` is whatever `send` accepts, or the `t` of a transaction function, a job or a step. Without it, the call commits by itself. */
export type KeepOptions = { transaction?: object | undefined };
/** `delayMs` is how long the file stays, for readers that still have its key. Default: 0. */
export type DeleteUploadOptions = KeepOptions & { delayMs?: number | undefined };

/** The deletions that one call of `sweep` has attempted. Those that have failed are retried later. */
export type Swept = { deleted: number; failed: number };

/** A committed row never refers to a missing file, and a file that no commit has kept is deleted. Every failure is a rejection. */
export interface Uploads {
  readonly name: string;
  /** Stores a provisional file durably under its final key. A write does not expire while it makes progress. */
  write(keyOf: KeyOf, source: FileSource, options?: WriteUploadOptions): Promise<{ key: string; size: number }>;
  /** Like `write`, for a file that a browser or another library writes. */
  reserve(keyOf: KeyOf, options?: ReserveOptions): Promise<{ key: string }>;
  /**
   * Makes a provisional file permanent if the transaction commits. Rejects with `not-found` for a key that was not reserved under this
   * name, has no file, has been kept, or is being deleted.
   */
  keep(key: string, options?: KeepOptions): Promise<void>;
  /** Deletes a file soon after the transaction has committed, and retries until that succeeds. Without a key, it does nothing. */
  delete(key: string | null | undefined, options?: DeleteUploadOptions): Promise<void>;
  /** Runs the deletions that are due. The process also does that in the background. */
  sweep(): Promise<Swept>;
}
