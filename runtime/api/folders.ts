/** Folders on a disk whose files change together with the keys of a cluster. */

import type { Aborts, WriteResult } from "./aborts.js";
import type { FileSource } from "./files.js";
import type { Bytes } from "./operations.js";

/** The status of an attached folder. */
export type FolderStatus = {
  /** The name under which the folder is attached. */
  name: string;
  /** The path of the folder. */
  dir: string;
  /**
   * The state of the folder.
   * - `ready`: it can be used.
   * - `busy`: a transaction is changing it.
   * - `in-doubt`: a prepared transaction is not yet resolved. Ayes retries every second.
   * - `unavailable`: it cannot be used.
   */
  state: "ready" | "busy" | "in-doubt" | "unavailable";
  /** Why the folder is in doubt or unavailable. */
  reason?: string;
  /** The transaction that `undo()` would revert, and the number of files that it changed. */
  undo?: { txn: string; files: number };
  /**
   * Files that another process created where a prepared transaction was about to write. The commit moved them to these
   * paths under `.ayes/` in the folder. Inspect and remove them yourself.
   */
  conflicts?: string[];
};

/** The metadata of a file in an attached folder. */
export type FolderFileStat = {
  /** The path, relative to the folder. */
  path: string;
  /** The size in bytes. */
  size: number;
  /** The SHA-256 of the content, in hexadecimal. */
  digest: string;
  /** The modification time, in milliseconds since 1970. */
  modifiedAt: number;
};

/**
 * An attached folder inside a transaction function. Reads see the ordinary files on disk. Writes appear there only
 * after the transaction has committed.
 *
 * If another process changes a file that the transaction has read, replaces or deletes, the transaction is aborted with
 * `check-failed` and is not retried. If the folder is missing or in doubt, the transaction is retried until its
 * deadline, and then aborted with `unavailable`.
 *
 * Paths follow the rules of `Files`, and must not be under `.ayes`. Symbolic links are never followed, and only regular
 * files are opened. Anything else at a path causes `path-taken`, as do two files whose names differ only in Unicode
 * normalization. A single file is found under either form, and keeps its name when it is replaced.
 */
export interface TransactionFolder {
  /** Reads the whole content of a file. Rejects with `not-found` if it does not exist. */
  read(path: string): Promise<Bytes>;
  /** Returns the metadata of a file. Rejects with `not-found` if it does not exist. */
  stat(path: string): Promise<FolderFileStat>;
  /** Returns whether a file exists. */
  exists(path: string): Promise<boolean>;
  /** Lists the sorted paths of all regular files that start with `prefix`. It omits this transaction's own writes. */
  list(prefix?: string): Promise<string[]>;
  /**
   * Writes the content to a temporary file now, and puts it in place when the transaction commits. A stream is consumed
   * only once. A replaced file keeps its permissions, owner and group. A file can replace a subfolder if the
   * transaction deletes all files in that subfolder.
   */
  write(path: string, source: FileSource): Promise<void>;
  /**
   * Deletes a file, and any subfolder that becomes empty as a result. Rejects with `not-found` if it does not exist.
   */
  delete(path: string): Promise<void>;
}

/**
 * Ordinary folders on the cluster's machine that take part in transactions. They stay attached across restarts. Only
 * one transaction at a time can change a folder, and the others abort with `conflict`.
 */
export interface Folders<Mode extends Aborts = "throw"> {
  /**
   * Attaches a folder under a name of 1 to 64 letters, digits, `.`, `_` or `-`. Rejects with `invalid` if `dir` is
   * missing, is not a folder, is a symbolic link, is not writable, overlaps the data folder, or is already attached.
   * In a copy of a data folder, it replaces the original's folder of this name.
   */
  attach(name: string, dir: string): Promise<FolderStatus>;
  /** Detaches a folder and discards its undo data. Its files stay. Rejects with `unavailable` while it is in doubt. */
  detach(name: string): Promise<void>;
  /** Returns the status of each attached folder. */
  list(): Promise<FolderStatus[]>;
  /**
   * Atomically reverts the file changes that the last transaction made in the folder. Keys and databases are not
   * reverted, and only one transaction can be undone. It is aborted if one of the files has changed since. Rejects with
   * `not-found` if there is nothing to undo.
   */
  undo(name: string): Promise<WriteResult<Mode>>;
}
