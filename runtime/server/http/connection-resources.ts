/** Uploads, open files, backups and foreseen transactions of one connection, which end with it. */

import type { Keeping } from "../../api/cluster/backups.js";
import type { Cluster } from "../../api/cluster/cluster.js";
import type { Decisions } from "../../api/cluster/decisions.js";
import { AyesError } from "../../api/errors.js";
import type { FileTraffic, OpenFile, StagedContent, UploadOptions } from "../../api/files.js";
import type { Operation, TransactOptions } from "../../api/operations.js";
import type { ReadOptions } from "../../api/reads.js";
import { facadeOf } from "../../async/handled-promises.js";
import { newId } from "../../encoding/ids.js";

export class ConnectionResources implements FileTraffic {
  readonly #traffic: FileTraffic;
  readonly #uploads = new Set<string>();
  /** The sizes of the open files, by their ids. */
  readonly #files = new Map<string, number>();
  readonly backups: Backups;
  readonly decisions: Decisions;
  readonly #foreseen = new Set<string>();
  #left = false;

  constructor(cluster: Pick<Cluster, "traffic" | "backup" | "decisions">) {
    const { traffic, decisions } = cluster;
    this.#traffic = traffic;
    this.backups = new Backups(cluster);
    this.decisions = facadeOf(decisions, {
      foresee: (...asked) => this.#foresee(decisions, ...(asked as Parameters<Decisions["foresee"]>)),
    });
  }

  /** Releases all of them. */
  async leave(): Promise<void> {
    this.#left = true;
    for (const txn of this.#foreseen) void this.decisions.withdraw(txn).catch(() => undefined);
    const uploads = [...this.#uploads].map((id) => this.dropUpload(id));
    await Promise.allSettled([
      this.backups.leave(),
      ...uploads,
      ...[...this.#files.keys()].map((id) => this.closeFile(id)),
    ]);
  }

  /** Nobody else would let it commit. */
  async #foresee(decisions: Decisions, operations: readonly Operation[], options: TransactOptions): Promise<void> {
    const { id = "" } = options;
    this.#foreseen.add(id);
    await decisions.foresee(operations, options).finally(() => this.#foreseen.delete(id));
  }

  async beginUpload(options?: UploadOptions): Promise<string> {
    const id = await this.#traffic.beginUpload(options);
    this.#uploads.add(id);
    if (this.#left) await this.dropUpload(id);
    return id;
  }

  upload(id: string, bytes: Uint8Array): Promise<void> {
    return this.#traffic.upload(id, bytes);
  }

  endUpload(id: string, options?: { digest?: string }): Promise<StagedContent> {
    return this.#traffic.endUpload(id, options);
  }

  async dropUpload(id: string): Promise<void> {
    this.#uploads.delete(id);
    await this.#traffic.dropUpload(id);
  }

  async openFile(path: string, options?: ReadOptions): Promise<OpenFile> {
    const file = await this.#traffic.openFile(path, options);
    this.#files.set(file.id, file.size);
    if (this.#left) await this.closeFile(file.id);
    return file;
  }

  readFile(id: string, position: number): Promise<Uint8Array> {
    return this.#traffic.readFile(id, position);
  }

  /** Whether a read is at the end of its file. A reader sends such reads to keep the file open. */
  isHeartbeat([id, position]: readonly unknown[]): boolean {
    return typeof id === "string" && this.#files.has(id) && position === this.#files.get(id);
  }

  async closeFile(id: string): Promise<void> {
    this.#files.delete(id);
    await this.#traffic.closeFile(id);
  }
}

/** While one is read, its store cannot reuse the pages of that moment. */
const MOST = 4;
/** One that is not read for so long is closed. */
const IDLE_MS = 10 * 60_000;

type Running = { pieces: AsyncIterator<Uint8Array>; timer: NodeJS.Timeout };

class Backups {
  readonly #keeping: Pick<Keeping, "backup">;
  readonly #running = new Map<string, Running>();
  #left = false;

  constructor(keeping: Pick<Keeping, "backup">) {
    this.#keeping = keeping;
  }

  async open(): Promise<string> {
    if (this.#left) throw new AyesError("closed");
    if (this.#running.size >= MOST)
      throw new AyesError("overloaded", `this connection has reached its limit of ${MOST} concurrent backups`);
    const id = newId();
    const timer = setTimeout(() => void this.close(id).catch(() => undefined), IDLE_MS).unref();
    this.#running.set(id, { pieces: this.#keeping.backup()[Symbol.asyncIterator](), timer });
    return id;
  }

  /** The next piece; an empty one at the end. */
  async read(id: unknown): Promise<Uint8Array> {
    const backup = this.#running.get(String(id));
    if (!backup) throw new AyesError("not-found", "this connection has no such backup in progress");
    const next = await backup.pieces.next();
    backup.timer.refresh();
    return next.done ? new Uint8Array(0) : next.value;
  }

  async close(id: unknown): Promise<void> {
    const backup = this.#running.get(String(id));
    this.#running.delete(String(id));
    clearTimeout(backup?.timer);
    await backup?.pieces.return?.();
  }

  /** Closes all, for good. */
  async leave(): Promise<void> {
    this.#left = true;
    await Promise.allSettled([...this.#running.keys()].map((id) => this.close(id)));
  }
}
