/** The files of a SQL database or of etcd: transfers, the staged contents of transactions, and the collector. layout.ts has the keys. */

import { pathIn } from "../../../actors/data/file.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import type { Result } from "../../api/operations.js";
import { Semaphore } from "../../async/semaphore.js";
import { Outages } from "../../diagnostics/outages.js";
import type { LimitedTraffic } from "../../encoding/file-sources.js";
import type { Branches } from "../../participants/branches.js";
import { type CheckedTransaction, withContents } from "../../validation/transactions.js";
import type { Engine, FunctionFiles } from "../engine.js";
import { compareWithCommit } from "../released-content.js";
import { flawOf } from "../retries.js";
import type { FileBackend } from "./backend.js";
import { ChunkQueue } from "./chunk-queue.js";
import { StoredContent } from "./chunks.js";
import { Collector } from "./collector.js";
import { type FileOrigin, OpenFiles } from "./open-files.js";
import { Spool } from "./spool.js";
import { DirectStaging, type Placement, SpooledStaging, type StagingParts } from "./stagings.js";
import { Uploads } from "./uploads.js";
import { type FileTransaction, FileVote, type StagedUpload } from "./vote.js";

/** A read-only engine runs no collector. */
export type FilesOptions = { log?: Log | undefined; isReadOnly: boolean };

type EngineStaging = DirectStaging | SpooledStaging;
type Transfers = { uploads: Uploads<EngineStaging>; open: OpenFiles };

export class EngineFiles {
  readonly traffic: LimitedTraffic;
  readonly #engine: Engine;
  readonly #parts: StagingParts;
  readonly #downloads = new ChunkQueue();
  #started: Transfers | undefined;
  #isClosed = false;

  constructor(engine: Engine, backend: FileBackend, options: FilesOptions) {
    const health = Outages.inLog(options.log).loop("the unneeded chunks of files cannot be deleted");
    this.#engine = engine;
    const collector = options.isReadOnly ? undefined : new Collector(backend, health);
    this.#parts = { backend, collector, queue: new ChunkQueue() };
    this.traffic = {
      maxBytes: backend.limit.bytes,
      beginUpload: async (options) => this.#transfers.uploads.beginUpload(options),
      upload: async (id, bytes) => this.#transfers.uploads.upload(id, bytes),
      endUpload: async (id, options) => this.#transfers.uploads.endUpload(id, options),
      dropUpload: async (id) => this.#started?.uploads.dropUpload(id),
      openFile: async (path, options) => this.#transfers.open.openFile(path, options),
      readFile: async (id, position) => this.#transfers.open.readFile(id, position),
      closeFile: async (id) => this.#started?.open.closeFile(id),
    };
  }

  /** Schedules the regular rounds of the collector. Only `close` ends them. */
  start(): void {
    this.#parts.collector?.wake();
  }

  /** The transfers of one transaction function. `current` returns the branches of its attempt. */
  forFunction(current: () => Branches | undefined): FunctionFiles {
    const { uploads, open } = this.#transfers;
    const [spool, origin] = [new Spool(), this.#origin(current)];
    return {
      traffic: {
        ...this.traffic,
        beginUpload: (options) => uploads.beginUpload(options, async () => new SpooledStaging(this.#parts, spool)),
        openFile: (path, options) => open.openFile(path, options, origin),
      },
      async store(ids, count) {
        const branches = current();
        // A commit names one upload for each digest. A second upload in its branch would have neither a mark nor a header.
        const stored = new Map<string, Placement | undefined>();
        for (const id of ids) {
          const staging = uploads.stagingOf(id);
          if (!(staging instanceof SpooledStaging)) continue;
          const { digest } = uploads.contentOf(id);
          if (stored.has(digest)) staging.placement = stored.get(digest);
          else await staging.store(branches, count);
          stored.set(digest, staging.placement);
        }
      },
    };
  }

  /** Passes a transaction to `commit` with its staged contents and the vote on its files. */
  commit(given: CheckedTransaction, commit: (checked: FileTransaction) => Promise<Result>): Promise<Result> {
    if (given.protocol !== undefined)
      throw new AyesError("invalid", `the protocol option applies only to clusters, not to ${this.#engine.name}`);
    const staged = new Map<string, StagedUpload & { placement: Placement }>();
    let checked: FileTransaction;
    try {
      checked = withContents(given, (id) => {
        const content = this.#transfers.uploads.contentOf(id);
        // Chunks in the branch have no header, so only the marks of this commit let the collector find them.
        if (staged.get(content.digest)?.isInBranch) return content;
        const placement = this.#transfers.uploads.stagingOf(id)?.placement;
        if (placement) staged.set(content.digest, { ...placement, size: content.size, placement });
        else if (content.chunks !== undefined) throw new AyesError("no-content");
        return content;
      });
    } catch (error) {
      return this.#earlier(given.id, error, (txn) =>
        compareWithCommit(this.#engine, txn, given, (contentOf) => {
          const repeated = withContents(given, contentOf);
          return commit({ ...repeated, files: new FileVote(repeated.operations, new Map()) });
        }),
      );
    }
    if (checked.operations.every(({ key }) => pathIn(key) === undefined)) return commit(checked);
    for (const { placement } of staged.values()) placement.uses += 1;
    return commit({ ...checked, files: new FileVote(checked.operations, staged) }).then((result) => {
      if (result.outcome === "aborted") for (const { placement } of staged.values()) placement.uses -= 1;
      return result;
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#downloads.close();
    this.#parts.queue.close();
    await Promise.all([this.#parts.collector?.close(), this.#started?.uploads.close(), this.#started?.open.close()]);
  }

  /** A repeated transaction gets its outcome even if its staged content has been released since. */
  async #earlier(txn: string | undefined, error: unknown, onCommit: (txn: string) => Promise<Result>): Promise<Result> {
    const mayHaveRun = txn !== undefined && asAyesError(error).code === "no-content";
    if (mayHaveRun && (await this.#engine.outcome(txn)).outcome === "committed") return onCommit(txn);
    throw error;
  }

  /** The first transfer also starts a round of the collector, because a command may not live until the regular round. */
  get #transfers(): Transfers {
    if (this.#isClosed) throw new AyesError("closed");
    if (this.#started) return this.#started;
    const stage = async (): Promise<EngineStaging> => new DirectStaging(this.#parts);
    this.#parts.collector?.wake(0);
    this.#started = {
      uploads: new Uploads({ limit: this.#parts.backend.limit, stage }),
      open: new OpenFiles(this.#origin()),
    };
    return this.#started;
  }

  #origin(current?: () => Branches | undefined): FileOrigin {
    // A download reads ahead, and the connection of a function takes one statement at a time.
    const reads = new Semaphore(current ? 1 : Number.POSITIVE_INFINITY);
    const read = <Answer>(work: (branches: Branches | undefined) => Promise<Answer>): Promise<Answer> =>
      reads.run(() => {
        const branches = current?.();
        return work(branches).catch((error: unknown) => {
          // The function is retried after a transient failure, as it is after a failed read of a key.
          branches?.fail(flawOf(error));
          throw error;
        });
      });
    // A function must not wait in the shared queue, because the chunks before it may be waiting for its connection.
    const queue = current ? new ChunkQueue() : this.#downloads;
    const get = (key: string): Promise<string | Uint8Array | undefined> =>
      queue.run(() => read((branches) => this.#parts.backend.getChunk(key, branches)));
    return {
      snapshot: (query, options) => read((branches) => this.#engine.snapshot(query, options, branches)),
      open: async ({ path, row }) => new StoredContent(path, row, get),
    };
  }
}
