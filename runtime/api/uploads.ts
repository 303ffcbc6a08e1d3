/** Files in S3 or in a folder that commit together with the rows that refer to them. */

import type { FileSource } from "./files.js";
import type { Signal } from "./signal.js";

/** Where the files are. `s3()`, `disk()` and `customStorage()` return it. */
export interface UploadStorage {
  /** What messages call the storage, as in `bucket "shop"`. */
  readonly label: string;
}

/** An `S3Client` of the package `@aws-sdk/client-s3`. The type compiles without that package. */
export type S3ClientLike = { send(command: never): Promise<unknown> };

export type S3Options = {
  bucket: string;
  /** Identifies the storage in its deletions. Default: the endpoint and the bucket. Set it if processes reach the server under several names. */
  id?: string | undefined;
  /** Further parameters of `PutObject`, such as `{ ServerSideEncryption: "aws:kms" }`. Other requests get those that they need. */
  parameters?: Readonly<Record<string, unknown>> | undefined;
};

/** The application's own driver. Each function rejects if the storage fails. */
export type CustomStorageOptions = {
  /** Identifies the storage in its deletions. It must be the same in all processes, and differ for every other storage. */
  id: string;
  /** The size of the file in bytes, or `undefined` if the file is missing. */
  size(key: string): PromiseLike<number | undefined> | number | undefined;
  /** It must also succeed for a missing file. */
  delete(key: string): unknown;
  /** Resolves when the whole file is stored durably. `source` is a `Readable` of Node. Without this function, use `reserve`. */
  write?:
    | ((
        key: string,
        source: AsyncIterable<Uint8Array>,
        options: { type: string | undefined; signal: Signal },
      ) => unknown)
    | undefined;
};

export type UploadsOptions = {
  /** Returns a new id of at least 16 characters for each call, as `randomUUID` does. */
  newId?: (() => string) | undefined;
  /** Whether the deletions are paused in a database that looks restored or copied. The first call for a name sets it. Default: true. */
  detectCopies?: boolean | undefined;
};

/** A `Blob` or a `File`. */
export type BlobLike = { readonly size: number; readonly type: string; stream(): unknown };
/** A key, a list of keys, or nothing. An empty string counts as nothing. */
export type UploadKeys = string | null | undefined | readonly (string | null | undefined)[];

/** Makes the key of a new file from a new random id. The key must contain that id. */
export type KeyOf = (id: string) => string;

/** `expiresMs` is how long the file waits for `keep`. It is at least 1,000, and a day by default. A file above `maxBytes` is `too-large`. */
export type ReserveOptions = { expiresMs?: number | undefined; maxBytes?: number | undefined };
/** `type` is the content type, which `disk` does not store. Only `s3` uses `parameters`, which it adds to its own. */
export type WriteUploadOptions = ReserveOptions & {
  type?: string | undefined;
  signal?: Signal | undefined;
  parameters?: S3Options["parameters"];
};
/** `transaction` is whatever `send` accepts, or the `t` of a transaction function, a job or a step. Without it, the call commits by itself. */
export type KeepOptions = { transaction?: object | undefined };
/** `delayMs` is how long the file stays, for readers that still have its key. Default: 0. */
export type DeleteUploadOptions = KeepOptions & { delayMs?: number | undefined };

/** The deletions that one call of `sweep` has attempted. Those that have failed are retried later. */
export type Swept = { deleted: number; failed: number };

/** If each file belongs to one row, a committed row never refers to a missing file, and a file that no commit has kept is deleted. */
export interface Uploads {
  readonly name: string;
  /** Stores a provisional file durably under its final key. A write does not expire while it makes progress. */
  write(
    keyOf: KeyOf,
    source: FileSource | BlobLike,
    options?: WriteUploadOptions,
  ): Promise<{ id: string; key: string; size: number }>;
  /** Like `write`, for a file that a browser or another library writes. */
  reserve(keyOf: KeyOf, options?: ReserveOptions): Promise<{ id: string; key: string }>;
  /**
   * Makes a provisional file permanent if the transaction commits. Rejects with `not-found` for a key that was not reserved under this
   * name, has no file, has been kept, or is being deleted.
   */
  keep(key: string, options?: KeepOptions): Promise<void>;
  /** Deletes a file soon after the transaction has committed, and retries until that succeeds. Without a key, it does nothing. */
  delete(key: string | null | undefined, options?: DeleteUploadOptions): Promise<void>;
  /** Keeps the keys that are only in `after`, and deletes those that are only in `before`, all or none. Read `before` from the locked row. */
  replace(before: UploadKeys, after: UploadKeys, options?: KeepOptions): Promise<void>;
  /** Has a provisional file deleted now, and resolves with whether there was one. It never touches a kept file. */
  discard(key: string | null | undefined): Promise<boolean>;
  /** Runs the deletions that are due. The process also does that in the background. */
  sweep(): Promise<Swept>;
}
