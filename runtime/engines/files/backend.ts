/** What a SQL database or etcd provides so that `EngineFiles` can store files in it. */

import type { Check, ClientOperation, Key, KeyRange } from "../../../actors/transaction.js";
import type { Result } from "../../api/operations.js";
import type { Branches } from "../../participants/branches.js";
import type { ReadKeys } from "./layout.js";
import type { SizeLimit } from "./upload.js";

/** How long each request of a transfer or of the collector may take. */
export const REQUEST_MS = 15_000;

/** Writes a chunk. A repeated call has no further effect. */
export type PutChunk = (key: Key, bytes: Uint8Array) => Promise<void>;

export type FileBackend = {
  limit: SizeLimit;
  /** Whether the collector can read without creating tables. */
  isReady(): boolean;
  /** A function that has joined the database reads through its own connection. */
  reader(branches?: Branches): ReadKeys;
  commit(operations: ClientOperation[], checks: Check[]): Promise<Result>;
  putChunk: PutChunk;
  deleteChunks(range: KeyRange): Promise<void>;
  /** Writes chunks in the transaction of these branches. It is present if a transaction function can hold the engine's connections. */
  putChunkIn?(branches: Branches): Promise<PutChunk>;
};
