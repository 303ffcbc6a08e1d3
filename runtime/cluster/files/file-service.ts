/** The files of a cluster, in the program that has it open: uploads, readings, repairs and attached folders. */

import { join } from "node:path";
import { contentIn, pathIn } from "../../../actors/data/file.js";
import type { Millis, NodeId, Operation } from "../../../actors/transaction.js";
import { clearStaged } from "../../../storage/contents/staging.js";
import type { FileTraffic } from "../../api/files.js";
import type { Log } from "../../api/log.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../api/reads.js";
import { within } from "../../async/deadline.js";
import { Outages } from "../../diagnostics/outages.js";
import { OpenFiles } from "../../engines/files/open-files.js";
import { Uploads } from "../../engines/files/uploads.js";
import type { Distance } from "../../nodes/hosts/distance.js";
import type { Host } from "../../nodes/hosts/host.js";
import { tryOr } from "../../support/thrown-values.js";
import { DistantKeeper } from "./distant-keeper.js";
import { FolderKeeper, type Keeper } from "./keeper.js";
import { Mender } from "./mender.js";
import { fromReplicas, toReplicas } from "./replica-transfers.js";
import { Restorer } from "./restorer.js";

export type FileServiceOptions = {
  /** The folder of the cluster. */
  folder: string;
  cluster: string;
  replicas: readonly NodeId[];
  /** Where the replicas are, if they are on other machines. */
  distance: Distance | undefined;
  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot>;
  /** A node, if it is up. */
  host(node: NodeId): Host | undefined;
  log?: Log | undefined;
};

export class FileService {
  readonly uploads: Uploads;
  readonly traffic: FileTraffic;
  readonly mender: Mender;
  readonly restorer: Restorer;
  /** All parts share this list, which changes. */
  readonly #keepers: Keeper[];
  readonly #options: FileServiceOptions;
  readonly #open: OpenFiles;
  /** Copies uploads to replicas that were unreachable, or have got new storage. */
  #spreading: Promise<void> | undefined;

  constructor(options: FileServiceOptions) {
    const { replicas, snapshot, host } = options;
    this.#options = options;
    this.#keepers = this.#keepersOf(replicas);
    const uploads = new Uploads(toReplicas(this.#keepers));
    const health = Outages.inLog(options.log).loop("a damaged copy of a file could not be repaired");
    this.mender = new Mender({ keepers: this.#keepers, host, health });
    this.restorer = new Restorer({ replicas, mender: this.mender, snapshot, host });
    const open = new OpenFiles(fromReplicas({ keepers: this.#keepers, snapshot, onDamage: this.mender.report }));
    this.uploads = uploads;
    this.#open = open;
    this.traffic = {
      beginUpload: (options) => uploads.beginUpload(options),
      upload: (id, bytes) => uploads.upload(id, bytes),
      endUpload: (id, options) => uploads.endUpload(id, options),
      dropUpload: (id) => uploads.dropUpload(id),
      openFile: (path, options) => open.openFile(path, options),
      readFile: (id, position) => open.readFile(id, position),
      closeFile: (id) => open.closeFile(id),
    };
  }

  /** Sets the replicas that keep contents. */
  enroll(replicas: readonly NodeId[]): void {
    const before = this.#keepers.splice(0);
    const keeperOf = (node: NodeId) => before.find((keeper) => keeper.node === node) ?? this.#keepersOf([node]);
    this.#keepers.push(...replicas.flatMap(keeperOf));
    for (const keeper of before) if (!replicas.includes(keeper.node)) keeper.close();
  }

  /** Removes what earlier runs have staged here. Call it before the nodes start. */
  begin(): void {
    // A node whose disk has failed reports that when it starts.
    for (const { node } of this.#keepers) tryOr(undefined, () => clearStaged(this.#folderOf(node)));
  }

  /** Gives a node that has started the contents that it lacks. */
  attend(node: NodeId): void {
    this.restorer.attend(node);
    this.#spread();
  }

  #keepersOf(replicas: readonly NodeId[]): Keeper[] {
    const { cluster, distance, host } = this.#options;
    return replicas.map((node) => {
      if (!distance) return new FolderKeeper(node, this.#folderOf(node));
      const isUp = () => host(node) !== undefined;
      return new DistantKeeper({ node, cluster, distance, isUp, onLoss: () => isUp() && this.#spread() });
    });
  }

  #folderOf(node: NodeId): string {
    return join(this.#options.folder, "nodes", node);
  }

  /**
   * Resolves when participants that are back have the contents of these operations. One that still lacks them votes no.
   * Undefined when there is nothing to wait for.
   */
  spreadFor(operations: readonly Operation[], deadlineMs: Millis): Promise<unknown> | undefined {
    const names = (operation: Operation) =>
      operation.op === "put" && pathIn(operation.key) !== undefined && contentIn(operation.value) !== undefined;
    if (!this.#spreading || !operations.some(names)) return undefined;
    return within(deadlineMs, this.#spreading, { ref: false });
  }

  #spread(): void {
    const spreading = (this.#spreading ?? Promise.resolve())
      .then(() => this.uploads.spread())
      .catch(() => undefined)
      .then(() => {
        if (this.#spreading === spreading) this.#spreading = undefined;
      });
    this.#spreading = spreading;
  }

  async close(): Promise<void> {
    await Promise.all([this.uploads.close(), this.#open.close(), this.mender.close(), this.restorer.close()]);
    for (const keeper of this.#keepers) keeper.close();
  }
}
