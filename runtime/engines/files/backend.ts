/** What a SQL database or etcd provides so that `EngineFiles` can store files in it. */

import type { Check, ClientOperation, Key, KeyRange, Value } from "../../../actors/transaction.js";
import type { Result } from "../../api/operations.js";
import type { Branches } from "../../participants/branches.js";
import type { ReadKeys } from "./layout.js";
import type { SizeLimit } from "./upload.js";

/** How long each request of a transfer or of the collector may take, unless it carries a chunk. */
export const REQUEST_MS = 15_000;
/** How long a chunk may take once it has left the queue. Four chunks in hexadecimal take 34 seconds at 2 Mbit/s. */
export const CHUNK_MS = 60_000;

/** Writes a chunk. A repeated call has no further effect. */
export type PutChunk = (key: Key, bytes: Uint8Array) => Promise<void>;

export type FileBackend = {
  limit: SizeLimit;
  /** Whether the collector can read without creating tables. */
  isReady(): boolean;
  /** A function that has joined the database reads through its own connection. */
  reader(branches?: Branches): ReadKeys;
  commit(operations: ClientOperation[], checks: Check[]): Promise<Result>;
  getChunk(key: Key, branches?: Branches): Promise<Value | undefined>;
  putChunk: PutChunk;
  deleteChunks(range: KeyRange): Promise<void>;
  /** Writes chunks in the transaction of these branches. It is present if a transaction function can hold the engine's connections. */
  putChunkIn?(branches: Branches): Promise<PutChunk>;
};
