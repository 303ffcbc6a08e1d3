/** The two ways in which the chunks of an upload reach a SQL database or etcd. */

import type { Check } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { CHUNK_BYTES } from "../../encoding/file-contents.js";
import { uploadLost } from "../../encoding/file-sources.js";
import { newId } from "../../encoding/ids.js";
import type { Branches } from "../../participants/branches.js";
import type { FileBackend } from "./backend.js";
import type { ChunkQueue } from "./chunk-queue.js";
import type { Collector } from "./collector.js";
import { chunkKey, HEADERS, putHeader } from "./layout.js";
import type { Spool, SpooledChunk } from "./spool.js";
import type { Staging } from "./upload.js";

const RENEW_MS = 60_000;

export type StagingParts = { backend: FileBackend; collector: Collector | undefined; queue: ChunkQueue };

/** Where the chunks are. `uses` counts the transactions that name the upload and are not known to have aborted. */
export type Placement = { readonly upload: string; readonly isInBranch: boolean; uses: number };

/** Writes a header, and then each chunk as it arrives. */
export class DirectStaging implements Staging {
  readonly placement: Placement = { upload: newId(), isInBranch: false, uses: 0 };
  readonly #parts: StagingParts;
  #renewal: { at: number; done: Promise<void> } | undefined;

  constructor(parts: StagingParts) {
    this.#parts = parts;
  }

  async write(chunk: Uint8Array, position: number): Promise<void> {
    await this.renew();
    const { backend, queue } = this.#parts;
    await queue.run(() => backend.putChunk(chunkKey(this.placement.upload, position / CHUNK_BYTES), chunk));
  }

  /** It follows the wall clock, because the collector does. */
  renew(): Promise<void> {
    const last = this.#renewal;
    if (last && Math.abs(Date.now() - last.at) < RENEW_MS) return last.done;
    const exists: Check = { key: HEADERS + this.placement.upload, is: "exists" };
    this.#renewal = { at: Date.now(), done: last?.done.then(() => this.#putHeader([exists])) ?? this.#putHeader([]) };
    return this.#renewal.done;
  }

  async drop(): Promise<void> {
    if (this.placement.uses === 0) this.#parts.collector?.discard(this.placement.upload);
  }

  async #putHeader(checks: Check[]): Promise<void> {
    const result = await this.#parts.backend.commit([putHeader(this.placement.upload)], checks);
    if (result.outcome === "committed") return;
    const { code, detail, ...about } = result.why;
    const error = new AyesError(code, detail, about);
    throw code === "check-failed" || result.outcome === "unknown" ? uploadLost(error) : error;
  }
}

/**
 * Holds the chunks back until a transaction function has returned. Before that, the function may take the pool's last connection or
 * SQLite's write lock at any moment. Its own transaction is no safe place yet, because it may roll back to a savepoint.
 */
export class SpooledStaging implements Staging {
  placement: Placement | undefined;
  readonly #parts: StagingParts;
  readonly #spool: Spool;
  readonly #chunks: SpooledChunk[] = [];
  #direct: DirectStaging | undefined;
  #isDropped = false;

  constructor(parts: StagingParts, spool: Spool) {
    this.#parts = parts;
    this.#spool = spool;
    spool.enter();
  }

  async write(chunk: Uint8Array, position: number): Promise<void> {
    this.#chunks[position / CHUNK_BYTES] = await this.#spool.add(chunk);
  }

  /** A function that holds connections writes the chunks in its transaction, in each attempt. Any other function writes them once. */
  async store(branches: Branches | undefined, count: (bytes: number) => void): Promise<void> {
    if (this.placement?.isInBranch === false) return;
    const put = branches?.isOpen && (await this.#parts.backend.putChunkIn?.(branches));
    await this.#direct?.drop();
    const direct = new DirectStaging(this.#parts);
    this.#direct = put ? undefined : direct;
    const { upload } = direct.placement;
    for (const [index, read] of this.#chunks.entries()) {
      const chunk = await read();
      if (this.#isDropped) throw new AyesError("closed");
      count(chunk.length);
      await (put ? put(chunkKey(upload, index), chunk) : direct.write(chunk, index * CHUNK_BYTES));
    }
    this.placement = put ? { upload, isInBranch: true, uses: 0 } : direct.placement;
  }

  async drop(): Promise<void> {
    this.#isDropped = true;
    await Promise.all([this.#direct?.drop(), this.#spool.leave()]);
  }
}
